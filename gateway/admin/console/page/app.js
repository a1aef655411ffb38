// The page: a bar, the sentence, a screen, the command line.
import { render } from 'preact'
import { signal } from '@preact/signals'
import { html } from './html.js'
import { SCREENS, SPANS, view, screen, span, login, unlocked, clock, may, dark, finding, past, heard, chosen, follow, go, enter } from './state.js'
import { CommandLine, open } from './cli.js'
import { Glyph, si, millis, bytes, age, exact } from './parts.js'
import { Now, Field, Cure } from './now.js'
import { Cluster } from './cluster.js'
import { Speed } from './speed.js'
import { Keys } from './keys.js'
import { Clients, Work, Log, Settings } from './tables.js'

const screens = { now: Now, cluster: Cluster, speed: Speed, keys: Keys, clients: Clients, work: Work, log: Log, settings: Settings }
const help = signal(false)
const cap = s => s[0].toUpperCase() + s.slice(1)
const UNLOCK = 10 * 60e3
const lock = () => { unlocked.value = may.value ? 0 : Date.now() + UNLOCK }

function find(text) {
  const v = view.value, node = v.nodes.find(n => n.name == text)
  if (!text) return
  if (node) go('cluster', node.name)
  else go('keys', text)
}

const Header = () => html`<header><b>${view.value?.cluster || 'Troupe'}</b>
  <nav>${SCREENS.map(s => html`<a key=${s} class=${s == screen.value ? 'on' : ''} href=${'#' + s}>${cap(s)}</a>`)}</nav>
  <input id="find" placeholder="Find a key or a node" aria-label="Find" onKeyDown=${e => { if (e.key == 'Enter') { find(e.target.value); e.target.blur() } }}/>
  <span class="seg" id="range">${Object.keys(SPANS).map(s => html`<button class=${s == span.value ? 'on' : ''} onClick=${() => { span.value = s }}>${s}</button>`)}</span>
  <button id="lock" onClick=${lock}>${may.value ? 'May change, ' + minutes(unlocked.value - clock.value) + ' left' : 'Read only'}</button></header>`
const minutes = t => Math.floor(t / 60e3) + ':' + String(Math.floor(t / 1e3) % 60).padStart(2, '0')

/* Spark is the last minute of a measure. */
function Spark({ of }) {
  const list = (past.value?.step == 1 && past.value.values[of] || []).slice(-60)
  if (list.length < 2) return null
  const low = Math.min(...list) * 0.96, high = Math.max(...list) * 1.02
  return html`<svg viewBox="0 0 59 18" preserveAspectRatio="none" aria-hidden="true"><path fill="none" stroke="currentColor" stroke-width="1.2" vector-effect="non-scaling-stroke"
    d=${'M' + list.map((v, i) => i + 60 - list.length + ',' + (17 - 16 * (v - low) / (high - low || 1)).toFixed(1)).join('L')}/></svg>`
}

/* Sentence says how the cluster is: a band of colour if it is not well. */
function Sentence() {
  const f = finding.value, big = screen.value == 'now', s = view.value.second, quiet = f.level == 'ok' || f.level == 'open'
  const silent = clock.value - heard.value > 4000
  if (silent) return html`<section id="say" class="bad" aria-live="polite"><${Glyph} level="bad"/><div><h1>No node answers this page.</h1>
    <p>What is below is ${age((clock.value - heard.value) / 1000)} old. It goes on by itself as soon as one is there.</p></div></section>`
  return html`<section id="say" aria-live="polite" class=${(quiet ? '' : f.level) + (big ? ' big' : '')} style=${{ '--x': f.level == 'bad' ? 'var(--bad)' : 'var(--warn)' }}
      onClick=${big ? undefined : () => go('now')}>
    <span class=${f.level == 'ok' ? 'ok' : ''}><${Glyph} level=${f.level}/></span>
    <div><h1>${f.say}</h1>${big && html`<div class="more">${f.why}<${Cure} f=${f}/></div>`}</div>
    ${big ? html`<${Field}/>` : html`<div class="vit"><span><${Spark} of="commands"/><b>${si(s.commands)}/s</b></span><span><b>${millis(s.p99)}</b>p99</span>
      <span><${Spark} of="memory"/><b>${bytes(s.memory)}</b></span><span><b>${exact(s.clients)}</b>${s.clients == 1 ? 'client' : 'clients'}</span></div>`}</section>`
}

const KEYS = [['g n', 'Now'], ['g c', 'Cluster'], ['g s', 'Speed'], ['g k', 'Keys'], ['g i', 'Clients'], ['g w', 'Work'], ['g l', 'Log'], ['g e', 'Settings'],
  ['/', 'Find'], [':', 'Command line'], ['u', 'Unlock for 10 minutes, or lock'], ['d', 'Dark or light'], ['Esc', 'Close']]
const Help = () => help.value && html`<div id="help" role="dialog" aria-label="Keys"><h3>Keys</h3>${KEYS.map(([k, what]) => html`<p><kbd>${k}</kbd>${what}</p>`)}</div>`

const Login = () => html`<form id="login" onSubmit=${e => { e.preventDefault(); enter(e.target.elements.user.value, e.target.elements.password.value) }}>
  <h1>Troupe</h1><p>${login.value}</p><input name="user" aria-label="User" placeholder="User (default)" autocomplete="username" autocapitalize="none"/>
  <input type="password" name="password" placeholder="Password" aria-label="Password" autofocus autocomplete="current-password"/><button class="btn">Log in</button></form>`

function App() {
  if (login.value) return html`<${Login}/>`
  if (!view.value) return html`<p id="wait">Asking this node …</p>`
  const Screen = screens[screen.value]
  return html`<${Header}/><${Sentence}/><main><${Screen}/></main><${CommandLine} onHelp=${() => { help.value = !help.value }}/><${Help}/>`
}

let pressed = 0 // when g was
addEventListener('keydown', e => {
  if (e.key == 'Escape') { help.value = false; open.value = false; chosen.value = null; document.activeElement.blur(); return }
  if (/INPUT|TEXTAREA|SELECT/.test(e.target.tagName) || e.ctrlKey || e.metaKey || e.altKey) return
  const to = Date.now() - pressed < 1500 && KEYS.find(([k]) => k == 'g ' + e.key)
  pressed = e.key == 'g' ? Date.now() : 0
  if (to) return go(to[1].toLowerCase())
  const act = { '/': () => document.getElementById('find').focus(), ':': () => document.getElementById('cmd').focus(), u: lock,
    d: () => { dark.value = !dark.value; localStorage.dark = dark.value ? 1 : 0 }, '?': () => { help.value = !help.value } }[e.key]
  if (act) { e.preventDefault(); act() }
})

document.body.replaceChildren()
render(html`<${App}/>`, document.body)
follow()
