# Installs the guide's package.json outside of the clone, adds a library that wants the SDK, and runs the app through that library.
set -e
empty=$(mktemp -d)
trap 'rm -rf "$empty"' EXIT
cp ./*.tgz "$empty"
cp sdk/override.json "$empty/package.json"
cp main.js "$empty"
sed 's:@waku/sdk:@waku/react:' app-waku-sdk.js >"$empty/app.js"
cd "$empty"
npm pkg set type=module
npm install @waku/react@0.0.8 >&2
node main.js
