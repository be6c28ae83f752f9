const explanations: Record<string, string> = {
  normal: 'The client sent DISCONNECT.',
  'client-error': 'The client sent DISCONNECT with an error code.',
  'connection-lost': 'The connection was closed or reset without DISCONNECT.',
  'keep-alive-timeout': 'The client sent nothing for 1.5 keep-alive intervals.',
  'taken-over': 'Another connection used the same client ID.',
  'protocol-error': 'The client sent an invalid packet.',
  'packet-too-large': 'A packet exceeded the limit of the server or the client.',
  'too-slow': 'The client stopped reading or sending, and blocked other clients.',
  'message-refused': 'The server refused a message at a limit, which MQTT 3 cannot tell the client.',
  evicted: 'The server deleted the session to free memory.',
  'closed-by-admin': 'An admin disconnected the client.',
  'user-deleted': 'The user was deleted.',
  'closed-by-node': 'The node stopped, or no longer accepts the login.',
  'node-lost': 'The hub lost its link to the node of the client.',
  'hub-restart': 'The hub restarted, or moved to another node.',
}

/** Explains why a connection has ended. A reason of a later release stays as it is. */
export const explain = (reason: string) => explanations[reason] ?? reason
