// The screens that are tables: clients, work, log, settings.
import { signal } from '@preact/signals'
import { html } from './html.js'
import { view, detail, run, getJSON } from './state.js'
import { Do, say } from './cli.js'
import { Preview, ToPreview } from './rebalance.js'
import { Lead, Bar, every, pairs, quote, time, bytes, exact, age, when, plural } from './parts.js'

const denied = { clients: signal(false), log: signal(false), settings: signal(false) } // by the user's rules
const Denied = ({ what, needs }) => html`<${Lead} say=${`Your user may not see the ${what}.`} why=${'That takes ' + needs}/>`

/* ---------- Clients: who is it? ---------- */
const clients = signal(null), by = signal('name')
const GROUPS = { name: c => c.name || 'no name', library: c => c['lib-name'] || 'not said', address: c => c.addr.replace(/:\d+$/, ''), user: c => c.user }

async function askClients() {
  const r = await run(['CLIENT', 'LIST'])
  denied.clients.value = r.failed && r.text.includes('NOPERM')
  if (!r.failed) clients.value = r.value.trim().split('\n').map(line => Object.fromEntries(line.split(' ').map(f => { const i = f.indexOf('='); return [f.slice(0, i), f.slice(i + 1)] })))
}

export function Clients() {
  every(2, askClients)
  if (denied.clients.value) return html`<${Denied} what="clients" needs="CLIENT LIST"/>`
  const groups = new Map(), list = clients.value || []
  for (const c of list) {
    const name = GROUPS[by.value](c), g = groups.get(name) || { name, n: 0, unsent: 0, idle: Infinity, addresses: new Set(), commands: new Map(), ids: [] }
    g.n++; g.unsent += +c.omem; g.idle = Math.min(g.idle, +c.idle); g.addresses.add(GROUPS.address(c)); g.ids.push(c.id); g.commands.set(c.cmd, (g.commands.get(c.cmd) || 0) + 1)
    groups.set(name, g)
  }
  const shown = [...groups.values()].sort((a, b) => b.n - a.n).slice(0, 200)
  const most = g => [...g.commands].sort((a, b) => b[1] - a[1]).slice(0, 3).map(([c]) => c.replace('|', ' ').toUpperCase()).join(', ')
  const waiting = shown.reduce((sum, g) => sum + g.unsent, 0)
  return html`<${Lead} say=${plural(list.length, 'client') + '.'} why=${waiting ? `${bytes(waiting)} wait to be read by them` : 'All read what they are sent'}>
      <span class="seg">By ${Object.keys(GROUPS).map(g => html`<button class=${g == by.value ? 'on' : ''} onClick=${() => { by.value = g }}>${g}</button>`)}</span>
      <${Do} command="CLIENT PAUSE 10000 WRITE">Pause writes for 10 s<//><//>
    <table><thead><tr><th><b>${by.value[0].toUpperCase() + by.value.slice(1)}</b></th><th class="r">Connections</th><th class="x">From</th><th>Last asked for</th><th class="r x">Unread</th><th class="r x">Idle</th><th></th></tr></thead>
    <tbody>${shown.map(g => html`<tr key=${g.name}><td>${g.name}</td><td class="r">${exact(g.n)}</td><td class="x">${[...g.addresses].slice(0, 3).join(', ')}</td><td class="m">${most(g)}</td>
      <td class="r x">${bytes(g.unsent)}</td><td class="r x">${age(g.idle)}</td><td class="r">${g.n == 1 && html`<${Do} command=${'CLIENT KILL ID ' + g.ids[0]}>Disconnect<//>`}</td></tr>`)}</tbody></table>`
}

/* ---------- Work: what is it doing, why, until when? ---------- */
export function Work() {
  if (detail.value == 'rebalance') return html`<${Preview}/>`
  const { work, events } = view.value
  return html`<${Lead} say=${!work.length ? 'Nothing is running.' : work.every(w => w.left >= 0) ? `All is done in ${age(Math.ceil(Math.max(...work.map(w => w.left))))}.` : `${plural(work.length, 'thing')} under way.`} why=${work.length ? '' : view.value.stop[0]}>
      <${ToPreview}/><${Do} command="BGSAVE">Save now<//><//>
    ${work.map(w => html`<div class="wk" key=${w.what + w.why}><div><b>${w.what}</b><br/><span class="q">${w.why}</span></div>
      <div><${Bar} part=${w.part}/><p><span>${w.says}</span><b>${w.left >= 0 ? age(Math.ceil(w.left)) + ' left' : ''}</b></p></div></div>`)}
    <table class="gap lines"><thead><tr><th><b>Done</b></th><th>What</th></tr></thead><tbody>${events.map(e => html`<tr><td class="q">${when(e.at)}</td><td class="wrap">${e.say}</td></tr>`)}
      ${!events.length && html`<tr><td class="q" colspan="2">Nothing since this node started.</td></tr>`}</tbody></table>`
}

/* ---------- Log: what happened at 03:12? ---------- */
const lines = signal([]), word = signal('')

/* download saves the log and the present view in one file, for whoever is to help. */
function download() {
  const href = URL.createObjectURL(new Blob([JSON.stringify({ view: view.value, log: lines.value }, null, 1)], { type: 'application/json' }))
  Object.assign(document.createElement('a'), { href, download: 'troupe-log.json' }).click()
  URL.revokeObjectURL(href)
}

export function Log() {
  every(2, () => getJSON('/log').then(all => { lines.value = all; denied.log.value = false }, e => { denied.log.value = e.cause == 403 }))
  if (denied.log.value) return html`<${Denied} what="log" needs="all keys and TROUPE STATS"/>`
  const shown = lines.value.filter(l => [time(l.at), l.node, l.say, l.more].join(' ').toLowerCase().includes(word.value.toLowerCase())).slice(0, 500)
  return html`<${Lead} say=${!word.value ? 'What all nodes have said.' : `${plural(shown.length, 'line')} with this word.`} why="The latest first">
      <input class="box" placeholder="Word, node or time" aria-label="Filter" value=${word.value} onInput=${e => { word.value = e.target.value }}/><button class="btn safe" onClick=${download}>Download</button><//>
    <table class="lines"><tbody>${shown.map(l => html`<tr><td class="q">${when(l.at)}</td><td class="x">${l.node}</td><td class=${{ WARN: 'wt', ERROR: 'bt' }[l.level]}>${{ WARN: 'warning', ERROR: 'error' }[l.level] || ''}</td>
      <td class="wrap">${l.say}<br/><span class="q m">${l.more}</span></td></tr>`)}${!shown.length && html`<tr><td class="q">Nothing.</td></tr>`}</tbody></table>`
}

/* ---------- Settings: how is it set? ---------- */
const settings = signal([]), filter = signal('')
async function askSettings() {
  const [r, about] = await Promise.all([run(['CONFIG', 'GET', '*']), getJSON('/settings').catch(() => ({}))])
  denied.settings.value = r.failed && r.text.includes('NOPERM')
  if (!r.failed) settings.value = pairs(r.value).sort().filter(([name]) => about[name]).map(([name, value]) => ({ name, value, ...about[name] }))
}
async function change(name, value) {
  await say(`CONFIG SET ${name} ${quote(value)}`)
  askSettings()
}

const differs = s => s.value != s.default

function Setting({ s }) {
  const secret = /pass|auth$|webhook/.test(s.name)
  const notes = s.ignored ? ['no effect: ' + s.ignored] : [differs(s) && 'default: ' + (s.default || 'none'), s.of_node && `of ${view.peek().self} only`, s.fixed && 'fixed while it runs']
  return html`<tr><td class="m">${differs(s) ? html`<b>${s.name}</b>` : s.name}</td>
    <td><input class="m" key=${s.value} aria-label=${s.name} type=${secret ? 'password' : 'text'} autocomplete="off" placeholder="none" defaultValue=${s.value} readOnly=${s.fixed}
      onKeyDown=${e => { if (e.key == 'Enter') change(s.name, e.target.value) }}/></td><td class="q x wrap">${notes.filter(n => n).join('; ')}</td></tr>`
}

export function Settings() {
  every(10, askSettings)
  if (denied.settings.value) return html`<${Denied} what="settings" needs="CONFIG GET"/>`
  const shown = settings.value.filter(s => s.name.includes(filter.value)).sort((a, b) => differs(b) - differs(a) || !b.ignored - !a.ignored || a.fixed - b.fixed)
  return html`<${Lead} say=${`${settings.value.filter(differs).length} of ${settings.value.length} settings differ from their defaults.`} why="Change one and press Enter: all nodes take it">
      <input class="box" placeholder="Part of a name" aria-label="Filter" value=${filter.value} onInput=${e => { filter.value = e.target.value }}/><${Do} command="CONFIG REWRITE">Write to the file<//><//>
    <table class="settings"><tbody>${shown.map(s => html`<${Setting} key=${s.name} s=${s}/>`)}</tbody></table>`
}
