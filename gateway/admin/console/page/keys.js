// Keys: what is there, and what is in it?
import { signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { html } from './html.js'
import { view, detail, go, run, getJSON } from './state.js'
import { Do, Draft } from './cli.js'
import { Lead, Hot, KeyLink, Share, every, pairs, quote, bytes, exact, age, plural } from './parts.js'

const PAGE = 200 // keys that a search shows before it goes on
const PAUSE = 20 // ms between steps, so that clients do not feel a search
const PIECE = 100 // elements of a value that are read at once

const search = signal(null) // {pattern, keys, looked, cursor, running}
const key = signal(null) // {name, type, size, bytes, ttl, parts, cursor}

const literal = text => !/[*?[]/.test(text)

/* look goes on with a search until it has another page, or has seen all. */
async function look(s) {
  search.value = { ...s, running: true }
  const until = s.keys.length + PAGE
  while (s.keys.length < until && search.value?.pattern == s.pattern) {
    const r = await run(['SCAN', s.cursor, 'MATCH', s.pattern, 'COUNT', '1000'])
    if (search.value?.pattern != s.pattern) return
    if (r.failed) { search.value = { ...s, running: false, error: r.text }; return }
    s = { ...s, cursor: r.value[0], keys: [...s.keys, ...r.value[1]], looked: s.looked + 1000 }
    search.value = { ...s, running: s.cursor != '0' }
    if (s.cursor == '0') break
    await new Promise(f => setTimeout(f, PAUSE))
  }
  if (search.value?.pattern == s.pattern) search.value = { ...s, running: false }
}

/* How a value of each type is read in pieces: a command, and what its reply has. */
const READ = {
  string: { size: 'STRLEN', unit: 'byte', ask: (k, c) => ['GETRANGE', k, c, +c + 4095], take: (v, c, size) => [[v], +c + 4096 >= size ? '0' : String(+c + 4096)] },
  list: { size: 'LLEN', unit: 'element', ask: (k, c) => ['LRANGE', k, c, +c + PIECE - 1], take: (v, c) => [v.map((e, i) => [+c + i, e]), v.length < PIECE ? '0' : String(+c + PIECE)] },
  set: { size: 'SCARD', unit: 'member', ask: (k, c) => ['SSCAN', k, c, 'COUNT', PIECE], take: v => [v[1].map(e => [e]), v[0]] },
  hash: { size: 'HLEN', unit: 'field', ask: (k, c) => ['HSCAN', k, c, 'COUNT', PIECE], take: v => [pairs(v[1]), v[0]] },
  zset: { size: 'ZCARD', unit: 'member', ask: (k, c) => ['ZRANGE', k, c, +c + PIECE - 1, 'WITHSCORES'], take: (v, c) => [pairs(v), v.length < 2 * PIECE ? '0' : String(+c + PIECE)] },
  stream: { size: 'XLEN', unit: 'entry', ask: (k, c) => ['XRANGE', k, c == '0' ? '-' : '(' + c, '+', 'COUNT', PIECE], take: v => [v.map(([id, f]) => [id, pairs(f).map(p => p.join(' ')).join(', ')]), v.length < PIECE ? '0' : v.at(-1)[0]] },
}

const WRITE = { string: 'SET', list: 'LSET', set: 'SADD', hash: 'HSET', zset: 'ZADD', stream: 'XADD' }

async function more(k) {
  const how = READ[k.type], r = await run(how.ask(k.name, k.cursor).map(String))
  if (r.failed || key.value?.name != k.name) return
  const [parts, cursor] = how.take(r.value, k.cursor, k.size)
  key.value = { ...k, parts: [...k.parts, ...parts], cursor }
}

async function openKey(name) {
  key.value = null
  const type = (await run(['TYPE', name])).value
  if (type == 'none' || !READ[type]) return false
  const [size, memory, ttl, encoding] = await Promise.all([[READ[type].size, name], ['MEMORY', 'USAGE', name], ['TTL', name], ['OBJECT', 'ENCODING', name]].map(c => run(c)))
  key.value = { name, type, size: +size.value, bytes: +memory.value, ttl: +ttl.value, encoding: encoding.value, parts: [], cursor: '0' }
  await more(key.value)
  return true
}

async function show(text) {
  search.value = null
  if (!text) return look({ pattern: '*', keys: [], looked: 0, cursor: '0' })
  await openKey(text)
  if (detail.value == text) look({ pattern: literal(text) ? text + '*' : text, keys: [], looked: 0, cursor: '0' })
}

const Value = ({ k }) => html`<div class="open"><div class="lead"><b class="m big">${k.name}</b>
    <span class="q">${k.type}, ${plural(k.size, READ[k.type].unit).replace('entrys', 'entries')}, ${bytes(k.bytes)}, ${k.encoding}, ${k.ttl < 0 ? 'never expires' : 'expires in ' + age(k.ttl)}</span>
    <${Draft} command=${`${WRITE[k.type]} ${quote(k.name)} `}>Edit<//><${Do} command=${`EXPIRE ${quote(k.name)} 3600`}>Expire in 1 h<//><${Do} command=${`UNLINK ${quote(k.name)}`}>Delete<//></div>
  ${k.type == 'string' ? html`<pre>${k.parts.join('')}</pre>` : html`<dl>${k.parts.map(([a, b]) => html`<div><span class=${b === undefined ? 'm' : 'q'}>${a}</span>${b !== undefined && html`<span class="m">${b}</span>`}</div>`)}</dl>`}
  <p class="q">${k.cursor == '0' ? 'That is all.' : html`<button onClick=${() => more(k)}><u>Show more</u></button>`}</p></div>`

const names = signal(null) // which names take the memory, as /names says

/* Names are forms of names, such as user:*, by the memory that they take. */
function Names() {
  every(1, async () => { names.value = await getJSON('/names').catch(() => names.value) })
  const n = names.value || { patterns: [], seen: 0, of: 0 }, most = n.patterns[0]?.bytes || 1
  return html`<table id="names"><thead><tr><th><b>Names</b></th><th class="r">Keys</th><th>Memory</th><th class="r x">Never expire</th></tr></thead><tbody>${
    n.patterns.slice(0, 20).map(p => html`<tr key=${p.name}><td><${KeyLink} name=${p.name}/></td><td class="r">${exact(p.keys)}</td>
      <td><${Share} part=${p.bytes / most}/>${bytes(p.bytes)}</td><td class="r x">${Math.round(100 * (1 - p.volatile / p.keys))} %</td></tr>`)}
    <tr><td class="q" colspan="4">${n.at ? `All keys were looked at ${age(Math.max(0, view.value.at - n.at) / 1000)} ago.` : `Looked at ${exact(n.seen)} of ${exact(n.of)} keys …`}</td></tr></tbody></table>`
}

const BIG = 10e3 // bytes: a smaller key is no news
const Largest = () => names.value?.largest?.[0]?.bytes >= BIG && html`<table id="largest" class="gap"><thead><tr><th><b>Big keys</b></th><th class="r">Memory</th></tr></thead><tbody>${
  names.value.largest.filter(k => k.bytes >= BIG).map(k => html`<tr><td><${KeyLink} name=${k.name}/></td><td class="r">${bytes(k.bytes)}</td></tr>`)}</tbody></table>`

const sweep = signal(null) // {deletes, keys, done, error}: a pass over all keys of a pattern
let passes = 0 // only the last one goes on

/* pass counts the keys of a pattern, or deletes them, at a pace that clients do not feel. Leaving the screen ends it. */
async function pass(pattern, deletes) {
  const mine = ++passes, wanted = () => passes == mine && sweep.value
  sweep.value = { deletes, keys: 0 }
  for (let cursor = '0', keys = 0; wanted() && !sweep.value.done; await new Promise(f => setTimeout(f, PAUSE))) {
    let r = await run(['SCAN', cursor, 'MATCH', pattern, 'COUNT', '1000'])
    const [next, found] = r.failed ? ['0', []] : r.value
    if (!deletes) keys += found.length
    else if (found.length && wanted()) { r = await run(['UNLINK', ...found]); keys += r.failed ? 0 : r.value }
    cursor = next
    if (wanted()) sweep.value = { deletes, keys, done: r.failed || cursor == '0', error: r.failed && r.text }
  }
}

/* Sweep deletes all keys of a pattern, after it has said how many they are. */
function Sweep({ pattern }) {
  const s = sweep.value, cli = view.value.commands.connect, scan = `${cli} --scan --pattern '${pattern.replaceAll("'", "'\\''")}'`
  const count = html`<button class="btn safe" data-c=${scan + ' | wc -l'} onClick=${() => pass(pattern, false)}>Count them, to delete all</button>`
  const stop = html`<button onClick=${() => { sweep.value = null }}><u>${s?.done ? 'Keep them' : 'Stop'}</u></button>`
  return html`<div class="do" id="sweep">${!s ? count : s.error ? html`${count}<span class="wt">${s.error}</span>` :
    !s.done ? html`<span>${plural(s.keys, 'key')} ${s.deletes ? 'deleted' : 'counted'} so far.</span>${stop}` : s.deletes ? html`<b>${plural(s.keys, 'key')} deleted.</b>` :
      html`<b>This deletes ${plural(s.keys, 'key')}.</b><button class="btn" data-c=${scan + " | xargs -r -d '\\n' " + cli + ' UNLINK'} onClick=${() => pass(pattern, true)}>Delete them</button>${stop}`}</div>`
}

export function Keys() {
  useEffect(() => { show(detail.value); return () => { search.value = key.value = sweep.value = null } }, [detail.value])
  const { shards } = view.value, s = search.value, all = shards.reduce((sum, x) => sum + x.keys, 0), memory = shards.reduce((sum, x) => sum + x.bytes, 0)
  return html`<${Lead} say=${`${plural(all, 'key')}, ${bytes(memory)}.`} why="Type a name, or a pattern such as user:*">
      <input class="box" placeholder="Name or pattern" aria-label="Name or pattern" key=${detail.value} defaultValue=${detail.value} onKeyDown=${e => { if (e.key == 'Enter') go('keys', e.target.value) }}/><//>
    ${key.value ? html`<${Value} k=${key.value}/>` : !detail.value && html`<div class="two halves"><${Names}/><div><${Hot} hot=${view.value.hot}/><${Largest}/></div></div>`}
    ${!literal(detail.value) && !key.value && s?.keys.length > 0 && html`<${Sweep} pattern=${detail.value}/>`}
    ${s && !(sweep.value?.deletes && sweep.value.keys) && html`<h3 class="gap">${key.value ? 'Others that begin so' : 'Keys'}</h3><ul class="keys">${s.keys.filter(n => n != key.value?.name).map(n => html`<li key=${n}><${KeyLink} name=${n}/></li>`)}</ul>
    <p class="q pad">${s.error || (s.running ? `Looked at about ${exact(Math.min(s.looked, all))} of ${exact(all)} keys …` : s.cursor == '0' ? (s.keys.length ? 'These are all.' : 'No key is called so.') :
      html`Looked at about ${exact(Math.min(s.looked, all))} of ${exact(all)} keys. <button onClick=${() => look(s)}><u>Go on</u></button>`)}</p>`}`
}
