// The tree of the MQTT topics that a stream has delivered. It knows no component, and its size is bounded.

import type { MQTTMessage } from '../../api/schema'

export const topicsMax = 10_000
/** Limits all names together, because one can have 64 KiB. */
const nameCharactersMax = 4 << 20
/** The last level holds the rest of a deeper name. */
export const depthMax = 12

/** A level of a topic name. It can have both a message and children. */
export class Level {
  readonly children = new Map<string, Level>()
  /** Caches the order of the children. */
  sorted?: Level[]
  /** The topics and messages at this level and below. */
  topics = 0
  messages = 0
  latest?: MQTTMessage
  /** The last message with the retain flag. */
  lastRetained?: MQTTMessage
  /** Whether the current stream has delivered a retained message, and no deletion since. */
  retained = false

  constructor(
    readonly name: string,
    readonly path: string,
    readonly depth: number,
  ) {}
}

const collator = new Intl.Collator('en', { numeric: true })

const isSame = (a: MQTTMessage, b?: MQTTMessage) =>
  a.timestamp_ms === b?.timestamp_ms && a.payload.text === b.payload.text && a.payload.base64 === b.payload.base64

export class TopicTree {
  readonly root = new Level('', '', -1)
  /** The messages of topics for which the tree had no room. */
  omitted = 0
  /** The levels of each topic, from the root. */
  private readonly trails = new Map<string, Level[]>()
  private nameCharacters = 0

  add(message: MQTTMessage) {
    const trail = this.trails.get(message.topic) ?? this.insert(message.topic)
    const level = trail.at(-1)
    if (!level) {
      this.omitted++
      return
    }
    if (message.retain) {
      const replayed = !level.retained && isSame(message, level.lastRetained)
      level.retained = message.size > 0
      level.lastRetained = message
      if (replayed) return // it must not replace a later message
    }
    level.latest = message
    for (const each of trail) each.messages++
  }

  /** Adds a recorded message, unless the tree has one of its topic. It does not count as received. */
  recall(message: MQTTMessage) {
    const level = this.trails.has(message.topic) ? undefined : this.insert(message.topic).at(-1)
    if (level) level.latest = message
  }

  /** Prepares for a new stream, which begins with the retained messages that still exist. */
  restart() {
    for (const trail of this.trails.values()) for (const level of trail) level.retained = false
  }

  /** Returns the levels whose ancestors are all open, each before its children. */
  rows(isOpen: (level: Level) => boolean): Level[] {
    const rows: Level[] = []
    const visit = (parent: Level) => {
      parent.sorted ??= [...parent.children.values()].sort((a, b) => collator.compare(a.name, b.name))
      for (const level of parent.sorted) {
        rows.push(level)
        if (isOpen(level)) visit(level)
      }
    }
    visit(this.root)
    return rows
  }

  /** Returns the levels of a new topic, or none if the tree is full. */
  private insert(topic: string): Level[] {
    if (this.trails.size >= topicsMax || this.nameCharacters + topic.length > nameCharactersMax) return []
    const names = topic.split('/')
    if (names.length > depthMax) names.push(names.splice(depthMax - 1).join('/'))
    const trail = [this.root]
    let parent = this.root
    for (const [depth, name] of names.entries()) {
      let level = parent.children.get(name)
      if (!level) {
        level = new Level(name, depth === 0 ? name : `${parent.path}/${name}`, depth)
        parent.children.set(name, level)
        parent.sorted = undefined
      }
      trail.push(level)
      parent = level
    }
    for (const level of trail) level.topics++
    this.trails.set(topic, trail)
    this.nameCharacters += topic.length
    return trail
  }
}
