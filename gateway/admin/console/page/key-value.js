// The viewer for a single key, which reads large values one page at a time.
import { signal } from '@preact/signals'
import { html } from './html.js'
import { database, runCommand } from './state.js'
import { CommandButton, PrefillButton } from './command-line.js'
import { formatBytes, formatSeconds, plural, quoteArgument } from './format.js'
import { pairs } from './lists.js'

const PAGE_ELEMENTS = 100
const PAGE_BYTES = 4096
const MAX_ARRAY_INDEX = '18446744073709551614'

export const openKey = signal(null) // {db, name, type, size, bytes, ttl, encoding, items, cursor}

const nextOffset = (cursor, count) => count < PAGE_ELEMENTS ? '0' : String(+cursor + PAGE_ELEMENTS)

// TYPES describes how to read and edit each type. read returns the command for one page, and parse turns its reply
// into the page's items and the next cursor. As in SCAN, the cursor '0' marks both the start and the end.
const TYPES = {
  string: {
    sizeCommand: 'STRLEN', editCommand: 'SET', unit: ['byte'],
    read: (key, cursor) => ['GETRANGE', key, cursor, +cursor + PAGE_BYTES - 1],
    parse: (reply, cursor, size) => [[reply], +cursor + PAGE_BYTES >= size ? '0' : String(+cursor + PAGE_BYTES)],
  },
  list: {
    sizeCommand: 'LLEN', editCommand: 'LSET', unit: ['element'],
    read: (key, cursor) => ['LRANGE', key, cursor, +cursor + PAGE_ELEMENTS - 1],
    parse: (reply, cursor) => [reply.map((element, i) => [+cursor + i, element]), nextOffset(cursor, reply.length)],
  },
  set: {
    sizeCommand: 'SCARD', editCommand: 'SADD', unit: ['member'],
    read: (key, cursor) => ['SSCAN', key, cursor, 'COUNT', PAGE_ELEMENTS],
    parse: ([next, members]) => [members.map(member => [member]), next],
  },
  hash: {
    sizeCommand: 'HLEN', editCommand: 'HSET', unit: ['field'],
    read: (key, cursor) => ['HSCAN', key, cursor, 'COUNT', PAGE_ELEMENTS],
    parse: ([next, fields]) => [pairs(fields), next],
  },
  zset: {
    sizeCommand: 'ZCARD', editCommand: 'ZADD', unit: ['member'],
    read: (key, cursor) => ['ZRANGE', key, cursor, +cursor + PAGE_ELEMENTS - 1, 'WITHSCORES'],
    parse: (reply, cursor) => [pairs(reply), nextOffset(cursor, reply.length / 2)],
  },
  stream: {
    sizeCommand: 'XLEN', editCommand: 'XADD', unit: ['entry', 'entries'],
    read: (key, cursor) => ['XRANGE', key, cursor == '0' ? '-' : '(' + cursor, '+', 'COUNT', PAGE_ELEMENTS],
    parse: entries => [
      entries.map(([id, fields]) => [id, pairs(fields).map(pair => pair.join(' ')).join(', ')]),
      entries.length < PAGE_ELEMENTS ? '0' : entries.at(-1)[0],
    ],
  },
  array: {
    sizeCommand: 'ARCOUNT', editCommand: 'ARSET', unit: ['element'],
    // The extra element is the start of the next page.
    read: (key, cursor) => ['ARSCAN', key, cursor, MAX_ARRAY_INDEX, 'LIMIT', PAGE_ELEMENTS + 1],
    parse: entries => [entries.slice(0, PAGE_ELEMENTS), entries[PAGE_ELEMENTS]?.[0] ?? '0'],
  },
  vectorset: {
    sizeCommand: 'VCARD', editCommand: 'VSETATTR', unit: ['element'],
    read: (key, cursor) => ['VRANGE', key, cursor == '0' ? '-' : cursor, '+', PAGE_ELEMENTS],
    parse: names => [names.map(name => [name]), names.length < PAGE_ELEMENTS ? '0' : '(' + names.at(-1)],
  },
}

async function loadPage(key) {
  const type = TYPES[key.type], reply = await runCommand(type.read(key.name, key.cursor).map(String), key.db)
  if (reply.failed || openKey.value?.name != key.name || openKey.value.db != key.db) return
  const [items, cursor] = type.parse(reply.value, key.cursor, key.size)
  openKey.value = { ...key, items: [...key.items, ...items], cursor }
}

// loadKey sets openKey to the named key of the database db, or to null if it does not exist.
export async function loadKey(name, db) {
  openKey.value = null
  const query = async (...command) => (await runCommand([...command, name], db)).value
  const type = await query('TYPE')
  if (!TYPES[type]) return
  const [size, bytes, ttl, encoding] = await Promise.all([
    query(TYPES[type].sizeCommand), query('MEMORY', 'USAGE'), query('TTL'), query('OBJECT', 'ENCODING'),
  ])
  if (database.value != db) return
  openKey.value = { db, name, type, size: +size, bytes: +bytes, ttl: +ttl, encoding, items: [], cursor: '0' }
  await loadPage(openKey.value)
}

const Item = ([label, value]) => value === undefined ?
  html`<div><span class="mono">${label}</span></div>` :
  html`<div><span class="muted">${label}</span><span class="mono">${value}</span></div>`

export function KeyValue() {
  const key = openKey.value, type = TYPES[key.type], quoted = quoteArgument(key.name)
  const expiry = key.ttl < 0 ? 'no TTL' : 'expires in ' + formatSeconds(key.ttl)
  const facts = [
    key.type, plural(key.size, ...type.unit), formatBytes(key.bytes), key.encoding, expiry, 'database ' + key.db,
  ]
  return html`
    <div class="key-value">
      <div class="screen-header">
        <b class="mono">${key.name}</b>
        <span class="muted">${facts.join(', ')}</span>
        <${PrefillButton} command=${`${type.editCommand} ${quoted} `}>Edit…<//>
        <${CommandButton} command=${`EXPIRE ${quoted} 3600`} db=${key.db}>Expire in 1 h<//>
        <${CommandButton} command=${`UNLINK ${quoted}`} db=${key.db}>Delete<//>
      </div>
      ${key.type == 'string' ? html`<pre>${key.items.join('')}</pre>` : html`<dl>${key.items.map(Item)}</dl>`}
      <p class="muted">
        ${key.cursor == '0' ? 'End of value.' : html`<button onClick=${() => loadPage(key)}><u>Show more</u></button>`}
      </p>
    </div>`
}
