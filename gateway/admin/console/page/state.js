// What the page knows, and how it learns of it. Screens only read these signals.
import { signal, computed, effect } from '@preact/signals'

export const SCREENS = ['now', 'cluster', 'speed', 'keys', 'clients', 'work', 'log', 'settings']
export const SPANS = { '10 min': 1, '6 h': 10, '7 d': 60 } // seconds of each step
const MOMENTS = { 1: 600, 10: 2160, 60: 10080 }

export const view = signal(null) // as the node has sent it last
export const heard = signal(0) // when that was, by this machine's clock
export const screen = signal('now')
export const detail = signal('') // what the screen shows more of, such as a key
export const span = signal('10 min')
export const past = signal(null) // {step, from, values, took}, of all nodes together
export const chosen = signal(null) // [from, to] in Unix seconds, that somebody has dragged over
export const login = signal('') // what the login says, '': nobody needs to log in
export const unlocked = signal(0) // until when the page may change things, 0: it may not
export const clock = signal(Date.now()) // moves once a second
export const dark = signal(localStorage.dark ? localStorage.dark == '1' : matchMedia('(prefers-color-scheme: dark)').matches)

export const may = computed(() => unlocked.value > clock.value)
export const finding = computed(() => view.value?.findings[0])

/* ---------- the node that answers ---------- */
let base = '' // the address of its page, '': the one that this page came from
const token = () => sessionStorage.token || ''
const headers = () => token() ? { Authorization: 'Bearer ' + token() } : {}
const SILENT = 2500 // ms without news: another node is asked

async function fetched(path, options = {}) {
  const r = await fetch(base + path, { ...options, headers: { ...headers(), ...options.headers } })
  if (r.ok) return r
  const why = (await r.text()).trim()
  if (r.status == 401) login.value ||= why
  throw new Error(why, { cause: r.status })
}

export const getJSON = async path => (await fetched(path)).json()

/* run sends a command to the node, as a client would, and returns {text, value, failed, locked}. */
export async function run(order) {
  const body = JSON.stringify({ ...(typeof order == 'string' ? { line: order } : { words: order }), unlocked: may.value })
  try {
    return await (await fetched('/run', { method: 'POST', body, headers: { 'Content-Type': 'application/json' } })).json()
  } catch (e) { return { text: 'No answer: ' + e.message, failed: true } }
}

export async function enter(user, password) {
  const r = await fetch(base + '/login', { method: 'POST', body: JSON.stringify({ user, password }) })
  if (!r.ok) { login.value = (await r.text()).trim(); return }
  sessionStorage.token = (await r.json()).token
  login.value = ''
}

/* listen reads views from a node until it falls silent. */
async function listen() {
  const abort = new AbortController()
  let timer
  const alive = () => { clearTimeout(timer); timer = setTimeout(() => abort.abort(), SILENT) }
  alive()
  try {
    const r = await fetched('/live', { signal: abort.signal })
    const reader = r.body.pipeThrough(new TextDecoderStream()).getReader()
    for (let text = ''; ;) {
      const { value, done } = await reader.read()
      if (done) return
      alive()
      const parts = (text + value).split('\n\n')
      text = parts.pop()
      if (parts.length) take(JSON.parse(parts.at(-1).slice('data: '.length)))
    }
  } finally { clearTimeout(timer); abort.abort() }
}

function take(v) {
  view.value = v
  heard.value = Date.now()
  if (!past.value) load()
  else grow(v)
}

/* follow asks one node after the other, so that the page outlives the one that it came from. */
export async function follow() {
  for (let next = 0; ; next++) {
    try { await listen() } catch { /* the next one may answer */ }
    while (login.value) await new Promise(r => setTimeout(r, 100))
    const pages = ['', ...(view.value?.nodes || []).map(n => n.console).filter(a => a)]
    await new Promise(r => setTimeout(r, Date.now() - heard.value > SILENT * 4 ? 500 : 20))
    base = pages[next % pages.length]
  }
}

/* ---------- history ---------- */
async function load() {
  const step = SPANS[span.value]
  try {
    const p = await getJSON('/past?step=' + step)
    if (SPANS[span.value] == step) past.value = p
  } catch { /* it comes with the next view */ }
}

/* grow adds a second to the history that is shown. Coarser ones are asked for anew. */
function grow(v) {
  const p = past.value
  if (!p || p.step != 1) return
  const at = Math.floor(v.at / 1000), next = p.from + p.took.length
  if (at < next) return
  if (at - next > 5) return void load()
  const over = Math.max(0, p.took.length + at - next + 1 - MOMENTS[1])
  for (const [name, list] of Object.entries(p.values)) for (let i = next; i <= at; i++) list.push(v.second[name])
  for (let i = next; i <= at; i++) p.took.push(v.second.took)
  if (over) { p.took.splice(0, over); p.from += over; for (const list of Object.values(p.values)) list.splice(0, over) }
  past.value = { ...p }
}

effect(() => { span.value; if (view.peek()) { past.value = null; load() } })
setInterval(() => { clock.value = Date.now(); if (SPANS[span.value] > 1 && clock.value / 1000 % SPANS[span.value] < 1) load() }, 1000)

/* ---------- the address ---------- */
export function go(to, more = '') { location.hash = to + (more && '/' + encodeURIComponent(more)) }
function route() {
  const [name, more] = location.hash.slice(1).split('/')
  screen.value = SCREENS.includes(name) ? name : 'now'
  detail.value = decodeURIComponent(more || '')
}
addEventListener('hashchange', route)
route()

effect(() => {
  document.documentElement.className = (dark.value ? 'dark ' : '') + (may.value ? 'may' : '')
  const f = finding.value, sign = { warn: '! ', bad: '✕ ' }[f?.level] || ''
  document.title = sign ? sign + f.say : view.value?.cluster || 'Troupe'
})
