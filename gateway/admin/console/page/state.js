// The console's shared state, and the requests that keep it up to date.
import { signal, computed, effect } from '@preact/signals'
import { confirmAction } from './confirm.js'
import { mayDiscard } from './unsaved.js'

export const SCREENS = [
  'overview', 'cluster', 'performance', 'keys', 'search', 'live', 'clients', 'tasks', 'backups', 'users', 'log',
  'settings',
]
export const TIME_RANGES = { '10 min': 1, '6 h': 10, '7 d': 60 } // seconds per sample
const MAX_LIVE_SAMPLES = 600
const STREAM_TIMEOUT_MILLIS = 2500 // time without an update before the console tries another node

export const view = signal(null) // the latest view from /live
export const lastUpdate = signal(0) // when it arrived, by the browser's clock
export const screen = signal('overview')
export const screenArgument = signal('') // the rest of the URL fragment, such as a key name
export const timeRange = signal('10 min')
export const history = signal(null) // {step, from, values, latency}, summed across all nodes or of chartedNode
export const chartedNode = signal(0) // the number of the node that the charts show, or 0 for all nodes
export const selectedRange = signal(null) // [from, to] in Unix seconds, selected by dragging over a chart
export const loginPrompt = signal('') // the text of the login form, or '' if no login is needed
export const unlockedUntil = signal(0) // when write access ends
export const database = signal(0) // set by SELECT; applies to the command line and the Keys screen
export const clock = signal(Date.now()) // advances once per second
export const darkMode = signal(
  localStorage.dark ? localStorage.dark == '1' : matchMedia('(prefers-color-scheme: dark)').matches)

export const writable = computed(() => unlockedUntil.value > clock.value)
export const headline = computed(() => view.value?.findings[0])
// outage explains why the metrics may not cover the whole cluster. It is '' if they do.
export const outage = computed(() => {
  const { quorum, self, shards } = view.value, missing = shards.filter(shard => !shard.up).length
  if (!quorum) return `${self || 'this node'} has no quorum`
  return missing ? `${missing} of ${shards.length} shards ${missing == 1 ? 'is' : 'are'} unavailable` : ''
})

export const sleep = millis => new Promise(resolve => setTimeout(resolve, millis))

// Requests.

let baseURL = '' // the URL of the node in use, or '' for the node that served the page

// request is fetch with the login token. If the request fails, the error's cause is the HTTP status.
export async function request(path, options = {}) {
  const auth = sessionStorage.token ? { Authorization: 'Bearer ' + sessionStorage.token } : {}
  const response = await fetch(baseURL + path, { ...options, headers: { ...auth, ...options.headers } })
  if (response.ok) return response
  const message = (await response.text()).trim()
  if (response.status == 401) loginPrompt.value ||= message
  throw new Error(message, { cause: response.status })
}

export const getJSON = async path => (await request(path)).json()

// runCommand runs a command, given as a line or as a list of arguments, in the database db. If the node reports
// that the command is irreversible, the user must confirm it first. The result is the node's response to /run, in which
// text is the formatted reply and failed is true after an error, including a failure of the request itself.
export async function runCommand(command, db = 0, confirmed = false) {
  const input = typeof command == 'string' ? { line: command } : { args: command }
  const body = JSON.stringify({ ...input, db, confirmed, unlocked: writable.value })
  try {
    const response = await request('/run', { method: 'POST', body, headers: { 'Content-Type': 'application/json' } })
    const result = await response.json()
    return result.question && await confirmAction(result.question) ? runCommand(command, db, true) : result
  } catch (error) {
    return { text: 'Request failed: ' + error.message, failed: true }
  }
}

export async function logIn(user, password) {
  const response = await fetch(baseURL + '/login', { method: 'POST', body: JSON.stringify({ user, password }) })
  if (!response.ok) {
    loginPrompt.value = (await response.text()).trim()
    return
  }
  sessionStorage.clear() // It holds the previous user's queries.
  sessionStorage.token = (await response.json()).token
  // The page still holds what the previous user has read and typed, and may be unlocked.
  if (view.value) location.reload()
  else loginPrompt.value = ''
}

// streamViews reads views from the current node until the stream ends or times out.
async function streamViews() {
  const controller = new AbortController()
  let timer
  const resetTimeout = () => {
    clearTimeout(timer)
    timer = setTimeout(() => controller.abort(), STREAM_TIMEOUT_MILLIS)
  }
  resetTimeout()
  try {
    const response = await request('/live', { signal: controller.signal })
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
    for (let partial = ''; ;) {
      const { value, done } = await reader.read()
      if (done) return
      resetTimeout()
      const events = (partial + value).split('\n\n')
      partial = events.pop()
      if (events.length) applyView(JSON.parse(events.at(-1).slice('data: '.length)))
    }
  } finally {
    clearTimeout(timer)
    controller.abort()
  }
}

function applyView(next) {
  view.value = next
  lastUpdate.value = Date.now()
  if (history.value) extendHistory(next)
  else loadHistory()
}

// followCluster streams views from each node in turn, so that the console survives the node that served it.
export async function followCluster() {
  for (let attempt = 0; ; attempt++) {
    await streamViews().catch(() => {}) // The banner shows an error if no node responds.
    while (loginPrompt.value) await sleep(100)
    const urls = ['', ...(view.value?.nodes || []).map(node => node.console).filter(Boolean)]
    await sleep(Date.now() - lastUpdate.value > 4 * STREAM_TIMEOUT_MILLIS ? 500 : 20)
    baseURL = urls[attempt % urls.length]
  }
}

// History.

async function loadHistory() {
  const path = () => `/history?step=${TIME_RANGES[timeRange.value]}&node=${chartedNode.value || ''}`, requested = path()
  const series = await getJSON(requested).catch(() => null) // The next view triggers a retry.
  if (series && path() == requested) history.value = series
}

// chartedSecond returns the latest stats of what the charts show. Those of a node that does not respond are all 0.
export function chartedSecond({ nodes, last_second: total }) {
  if (!chartedNode.value) return total
  const node = nodes.find(node => node.number == chartedNode.value)
  if (node && node.age >= 0 && node.age < STREAM_TIMEOUT_MILLIS) return node.last_second
  return { ...Object.fromEntries(Object.keys(total).map(name => [name, 0])), latency: [] }
}

// extendHistory appends a view's stats to the per-second history. Coarser histories are reloaded periodically instead.
function extendHistory(latest) {
  const series = history.value, { at } = latest, stats = chartedSecond(latest)
  const now = Math.floor(at / 1000), next = series.from + series.latency.length
  if (series.step != 1 || now < next) return
  if (chartedNode.value && !stats.coverage) return // The last minutes of a node that has failed stay in view.
  if (now - next > 5 && stats.coverage) {
    loadHistory()
    return
  }
  if (!series.latency.length) return // The node has no history yet, or does not respond.
  const columns = Object.entries({ ...series.values, latency: series.latency })
  const excess = Math.max(0, now + 1 - series.from - MAX_LIVE_SAMPLES)
  for (const [name, values] of columns) {
    for (let second = next; second <= now; second++) values.push(stats[name])
    values.splice(0, excess)
  }
  history.value = { ...series, from: series.from + excess }
}

effect(() => {
  timeRange.value, chartedNode.value // Reading the signals subscribes to them.
  if (!view.peek()) return
  history.value = null
  loadHistory()
})

setInterval(() => {
  clock.value = Date.now()
  const step = TIME_RANGES[timeRange.value]
  if (step > 1 && clock.value / 1000 % step < 1) loadHistory()
}, 1000)

// Routing.

export function navigate(name, argument = '') {
  location.hash = name + (argument && '/' + encodeURIComponent(argument))
}

let routedURL = location.href

function route() {
  routedURL = location.href
  const [name, argument] = location.hash.slice(1).split('/')
  screen.value = SCREENS.includes(name) || name == 'node' ? name : 'overview'
  try {
    screenArgument.value = decodeURIComponent(argument || '')
  } catch {
    screenArgument.value = argument // It has a % that starts no escape.
  }
}
addEventListener('hashchange', async () => {
  const requested = location.href
  if (requested == routedURL) return
  if (await mayDiscard()) route()
  else if (location.href == requested) window.history.pushState(null, '', routedURL)
})
route()

effect(() => {
  document.documentElement.classList.toggle('dark', darkMode.value)
  document.documentElement.classList.toggle('writable', writable.value)
  const prefix = { warn: '! ', critical: '✕ ' }[headline.value?.level]
  document.title = prefix ? prefix + headline.value.summary : view.value?.cluster || 'Troupe'
})
