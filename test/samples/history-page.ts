// A page for history.node.spec.ts, which runs the guide's feed in it.
import {
  dehydrate,
  hydrate,
  QueryClient,
  QueryClientProvider,
  useInfiniteQuery
} from '@tanstack/react-query'
import { createElement, useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { byHistoryOrder, isWakuLightError, json, StoreClient } from 'waku-light'
import { FilterClient } from 'waku-light/filter'
import { createLightNode } from 'waku-light/node'
import { z } from 'zod'

export const client = new QueryClient()

/** Returns the cache as a persister would save it. */
export const save = () => JSON.stringify(dehydrate(client))

/** A busy browser reports several changes at once, the oldest first. This observer always does. */
class BusyObserver extends IntersectionObserver {
  constructor(callback: IntersectionObserverCallback, options?: IntersectionObserverInit) {
    const earlier = { isIntersecting: false } as IntersectionObserverEntry
    super((entries, observer) => callback([earlier, ...entries], observer), options)
  }
}

export async function mount(recipe: string, cache = '{}') {
  const imports = {
    IntersectionObserver: BusyObserver,
    React: { createElement },
    useInfiniteQuery,
    useEffect,
    useState,
    byHistoryOrder,
    isWakuLightError,
    json,
    StoreClient,
    FilterClient,
    createLightNode,
    z
  }
  // oxlint-disable-next-line typescript/no-implied-eval -- runs a sample of the guide
  const define = new Function(
    ...Object.keys(imports),
    `return (async () => {${recipe}\nreturn Feed})()`
  )
  const Feed = await define(...Object.values(imports))
  hydrate(client, JSON.parse(cache))
  createRoot(document.body).render(
    createElement(QueryClientProvider, { client }, createElement(Feed))
  )
}
