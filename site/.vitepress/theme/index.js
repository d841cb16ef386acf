import DefaultTheme from 'vitepress/theme'
import './style.css'
import './reference.css'

export default DefaultTheme
