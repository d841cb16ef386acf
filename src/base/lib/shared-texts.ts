// The parts of error messages that the command looks for, so that it can give advice in terms of its own flags.

/** What to do if the network can't be learnt from the service nodes. */
export const SET_NETWORK = 'set network: { clusterId, shards }'

/** Why a WebSocket doesn't open on a port that the Fetch standard lists as bad. */
export const BLOCKED_PORT = 'browsers and Node.js block this port'

/** What to do if a node holds a dead connection with our peer id. `waku-light-sdk` looks for the option's name in it. */
export const USE_NEW_KEY = 'omit privateKey or, if you use your own libp2p, give it a new key'
