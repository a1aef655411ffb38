// The application shell: the header, the health banner, the current screen and the command line.
import { render } from 'preact'
import { signal } from '@preact/signals'
import { html } from './html.js'
import {
  SCREENS, TIME_RANGES, view, lastUpdate, screen, timeRange, history, selectedRange, loginPrompt, unlockedUntil, clock,
  chartedNode, darkMode, writable, headline, outage, followCluster, navigate, logIn,
} from './state.js'
import { CommandLine, outputOpen } from './command-line.js'
import { Prose, StatusIcon, Tabs, onEnter } from './components.js'
import { Confirmation } from './confirm.js'
import { capitalize, formatBytes, formatCount, formatLatency, formatRate, formatSeconds } from './format.js'
import { Overview, ShardMap, FindingActions } from './overview.js'
import { Cluster } from './cluster.js'
import { Performance } from './performance.js'
import { Keys } from './keys.js'
import { Search } from './search.js'
import { Live } from './live.js'
import { Clients } from './clients.js'
import { Tasks } from './tasks.js'
import { Node } from './node.js'
import { Backups } from './backups.js'
import { Users } from './users.js'
import { Log } from './log.js'
import { Settings } from './settings.js'

const UNLOCK_MILLIS = 10 * 60e3
const DISCONNECTED_MILLIS = 4000 // time without an update before the banner reports a lost connection
const CHORD_MILLIS = 1500 // maximum time between g and the next key

const COMPONENTS = {
  overview: Overview, cluster: Cluster, performance: Performance, keys: Keys, clients: Clients, tasks: Tasks, log: Log,
  settings: Settings, node: Node, backups: Backups, users: Users, live: Live, search: Search,
}
const SCREEN_KEYS = {
  o: 'overview', c: 'cluster', p: 'performance', k: 'keys', i: 'clients', t: 'tasks', l: 'log', s: 'settings',
  b: 'backups', a: 'users', v: 'live', f: 'search',
}

const helpOpen = signal(false)
const toggleHelp = () => { helpOpen.value = !helpOpen.value }
const toggleLock = () => { unlockedUntil.value = writable.value ? 0 : Date.now() + UNLOCK_MILLIS }

function toggleTheme() {
  darkMode.value = !darkMode.value
  localStorage.dark = darkMode.value ? 1 : 0
}

// find opens the node with this name, or else searches the keys.
function find(text, input) {
  input.blur()
  if (text) navigate(view.value.nodes.some(node => node.name == text) ? 'node' : 'keys', text)
}

const countdown = millis => Math.floor(millis / 60e3) + ':' + String(Math.floor(millis / 1e3) % 60).padStart(2, '0')

const Header = () => html`
  <header>
    <b>${view.value.cluster || 'Troupe'}</b>
    <nav>
      ${SCREENS.map(name => html`
        <a key=${name} class=${name == screen.value ? 'active' : ''} href=${'#' + name}>${capitalize(name)}</a>`)}
    </nav>
    <input id="find" placeholder="Find a key or node" aria-label="Find a key or node" onKeyDown=${onEnter(find)}/>
    <${Tabs} id="time-range" options=${Object.keys(TIME_RANGES)} selected=${timeRange}/>
    <button id="lock" onClick=${toggleLock}>
      ${writable.value ? `Write access, ${countdown(unlockedUntil.value - clock.value)} left` : 'Read-only'}
    </button>
  </header>`

// Sparkline draws the last minute of a metric.
function Sparkline({ metric }) {
  const values = (history.value?.step == 1 && history.value.values[metric] || []).slice(-60)
  if (values.length < 2 || chartedNode.value) return null
  const low = Math.min(...values) * 0.96, high = Math.max(...values) * 1.02
  const y = value => (17 - 16 * (value - low) / (high - low || 1)).toFixed(1)
  const points = values.map((value, i) => `${i + 60 - values.length},${y(value)}`)
  return html`
    <svg viewBox="0 0 59 18" preserveAspectRatio="none" aria-hidden="true">
      <path fill="none" stroke="currentColor" stroke-width="1.2" vector-effect="non-scaling-stroke"
        d=${'M' + points.join('L')}/>
    </svg>`
}

const Vitals = ({ stats }) => html`
  <div class="vitals">
    <span><${Sparkline} metric="commands"/><b>${formatRate(stats.commands)}/s</b></span>
    ${stats.errors >= 0.5 && html`<span><b>${formatRate(stats.errors)}/s</b>errors</span>`}
    ${view.value.quorum && html`<span><b>${formatLatency(stats.p99)}</b>p99</span>`}
    <span><${Sparkline} metric="memory"/><b>${formatBytes(stats.memory)}</b></span>
    <span><b>${formatCount(stats.clients)}</b>${stats.clients == 1 ? 'client' : 'clients'}</span>
  </div>`

// Banner shows the most severe finding. It is colored only if the cluster is unhealthy.
function Banner() {
  const age = clock.value - lastUpdate.value
  if (age > DISCONNECTED_MILLIS) {
    return html`
      <section id="banner" class="critical" aria-live="polite">
        <${StatusIcon} level="critical"/>
        <div>
          <h1>The console cannot reach any node.</h1>
          <p>The data below is ${formatSeconds(age / 1000)} old. The console reconnects automatically.</p>
        </div>
      </section>`
  }
  const finding = headline.value, expanded = screen.value == 'overview'
  const healthy = finding.level == 'ok' || finding.level == 'unused'
  return html`
    <section id="banner" aria-live="polite" class=${(healthy ? '' : finding.level) + (expanded ? ' expanded' : '')}
        onClick=${expanded ? undefined : () => navigate('overview')}>
      <span class=${finding.level == 'ok' ? 'text-ok' : ''}><${StatusIcon} level=${finding.level}/></span>
      <div>
        <h1>${finding.summary}</h1>
        ${expanded && html`
          <div class="detail"><${Prose} text=${finding.detail}/><${FindingActions} finding=${finding}/></div>`}
      </div>
      ${expanded ? html`<${ShardMap}/>` : html`<${Vitals} stats=${view.value.last_second}/>`}
    </section>`
}

const PartialNote = () => outage.value && !['settings', 'node'].includes(screen.value) && html`
  <p id="partial" class="text-warn">This screen is incomplete or out of date, because ${outage.value}.</p>`

const SHORTCUTS = [
  ...Object.entries(SCREEN_KEYS).map(([key, name]) => ['g ' + key, capitalize(name)]),
  ['/', 'Find a key or node'], [':', 'Command line'], ['u', 'Toggle write access (10 min)'], ['d', 'Toggle dark mode'],
  ['Esc', 'Close'],
]

const Help = () => helpOpen.value && html`
  <div id="help" role="dialog" aria-label="Keyboard shortcuts">
    <h3>Keyboard shortcuts</h3>
    ${SHORTCUTS.map(([keys, action]) => html`<p><kbd>${keys}</kbd>${action}</p>`)}
  </div>`

function submitLogin(event) {
  event.preventDefault()
  const { user, password } = event.target.elements
  logIn(user.value, password.value)
}

const Login = () => html`
  <form id="login" onSubmit=${submitLogin}>
    <h1>Troupe</h1>
    <p>${loginPrompt.value}</p>
    <input name="user" aria-label="User" placeholder="User (default)" autocomplete="username" autocapitalize="none"/>
    <input type="password" name="password" placeholder="Password" aria-label="Password" autofocus
      autocomplete="current-password"/>
    <button class="button">Log in</button>
  </form>`

function App() {
  if (loginPrompt.value) return html`<${Login}/>`
  if (!view.value) return html`<p id="connecting">Connecting…</p>`
  return html`
    <${Header}/>
    <${Banner}/>
    <main><${PartialNote}/><${COMPONENTS[screen.value]}/></main>
    <${CommandLine} onHelp=${toggleHelp}/>
    <${Help}/>
    <${Confirmation}/>`
}

const KEY_ACTIONS = {
  '/': () => document.getElementById('find').focus(),
  ':': () => document.getElementById('command').focus(),
  u: toggleLock,
  d: toggleTheme,
  '?': toggleHelp,
}

let chordStarted = 0 // when g was pressed

addEventListener('keydown', event => {
  if (event.key == 'Escape') {
    helpOpen.value = outputOpen.value = false
    selectedRange.value = null
    document.activeElement.blur()
    return
  }
  if (/INPUT|TEXTAREA|SELECT/.test(event.target.tagName) || event.ctrlKey || event.metaKey || event.altKey) return
  const destination = Date.now() - chordStarted < CHORD_MILLIS && SCREEN_KEYS[event.key]
  chordStarted = event.key == 'g' ? Date.now() : 0
  if (destination) {
    navigate(destination)
  } else if (KEY_ACTIONS[event.key]) {
    event.preventDefault()
    KEY_ACTIONS[event.key]()
  }
})

document.body.replaceChildren()
render(html`<${App}/>`, document.body)
followCluster()
