// A page for history.node.spec.ts, which runs the guide's hook in it.
import { QueryClient, QueryClientProvider, useInfiniteQuery } from '@tanstack/react-query'
import { createElement } from 'react'
import { createRoot } from 'react-dom/client'
import { createLightNode } from 'waku-light/node'
import { StoreClient, type StoredMessage } from 'waku-light/store'

/** Shows the messages of `useHistory`, and a button for each thing that the hook offers. */
export async function mount(recipe: string, address: string, topic: string, aroundMs?: number) {
  const store = new StoreClient(await createLightNode({ serviceNodes: [address] }))
  // oxlint-disable-next-line typescript/no-implied-eval -- runs a sample of the guide
  const define = new Function('useInfiniteQuery', 'store', `${recipe}\nreturn useHistory`)
  const useHistory = define(useInfiniteQuery, store)
  function History() {
    const query = useHistory([topic], aroundMs === undefined ? undefined : new Date(aroundMs))
    const texts = query.data?.pages
      .flatMap(({ messages }: { messages: StoredMessage[] }) => messages)
      .map(({ payload }: StoredMessage) => new TextDecoder().decode(payload))
    const button = (name: string, isPossible: boolean, run: () => unknown) =>
      createElement('button', { disabled: !isPossible, onClick: () => run() }, name)
    return createElement(
      'main',
      null,
      createElement('p', null, texts?.join()),
      createElement('output', null, query.isFetching ? 'fetching' : query.status),
      button('older', query.hasPreviousPage, query.fetchPreviousPage),
      button('newer', query.hasNextPage, query.fetchNextPage),
      button('refetch', true, query.refetch)
    )
  }
  const client = new QueryClient({ defaultOptions: { queries: { retry: false } } })
  createRoot(document.body).render(
    createElement(QueryClientProvider, { client }, createElement(History))
  )
}
