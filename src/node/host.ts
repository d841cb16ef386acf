import type {
  ComponentLogger,
  ConnectionEncrypter,
  Libp2p,
  NodeInfo,
  PeerId,
  PrivateKey,
  Startable,
  StreamMuxerFactory,
  Transport,
  Upgrader
} from '@libp2p/interface'
import type { DialingLibp2p } from '../base/peers/options.ts'
import type { StreamHost } from '../base/peers/service-peers.ts'
import type { IdentifyComponents } from './identify.ts'

/** The part of libp2p that a light node uses. */
export type Host = DialingLibp2p & StreamHost & Pick<Libp2p, 'peerId' | 'start' | 'stop'>

/** The components that a host passes to its modules. */
export interface HostComponents extends IdentifyComponents {
  readonly logger: ComponentLogger
  readonly peerId: PeerId
  readonly upgrader: Upgrader
}

type CreateModule<Module> = (components: HostComponents) => Module

/** The identity and the modules of a host, as `createLibp2p` takes them. */
export interface HostInit {
  /** Undefined: the host generates one. */
  readonly privateKey: PrivateKey | undefined
  readonly nodeInfo: Omit<NodeInfo, 'version'>
  readonly transports: [CreateModule<Transport>]
  readonly connectionEncrypters: [CreateModule<ConnectionEncrypter>]
  readonly streamMuxers: [CreateModule<StreamMuxerFactory>]
  readonly services: { readonly identify: CreateModule<Startable> }
}

/** Creates a host without starting it. The host must let a dial take `dialTimeoutMs`; the caller's signal ends it then. */
export type CreateHost = (init: HostInit, dialTimeoutMs: number) => Promise<Host>
