// Speed: what is slow?
import { signal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import { html } from './html.js'
import { view, past, dark, chosen, getJSON, run } from './state.js'
import { Draft } from './cli.js'
import { percentile } from './took.js'
import { Lead, Hot, KeyLink, Share, css, pairs, si, time, millis } from './parts.js'

const LEFT = 56, BOTTOM = 30, LOWEST = 1 // of the classes that are shown
const then = signal(null) // {hot, lines} of the seconds that are chosen
const by = signal('command')
const commands = signal([])
const slow = signal([])

/* cells adds up the moments of the history for each column of the map. */
function cells(p, columns) {
  const list = Array.from({ length: columns }, () => new Map())
  p.took.forEach((pairs, i) => {
    const cell = list[Math.floor(i * columns / p.took.length)]
    for (let k = 0; k < pairs.length; k += 2) cell.set(pairs[k], (cell.get(pairs[k]) || 0) + pairs[k + 1])
  })
  return list
}

function paint(canvas, p) {
  const scale = devicePixelRatio || 1, { width: w, height: h } = canvas.getBoundingClientRect(), x = canvas.getContext('2d')
  canvas.width = w * scale; canvas.height = h * scale; x.scale(scale, scale)
  x.font = '12px ' + getComputedStyle(document.body).fontFamily
  const columns = Math.min(p.took.length, Math.floor((w - LEFT) / 8)), wide = (w - LEFT) / columns, list = cells(p, columns)
  const highest = Math.max(26, ...list.flatMap(c => [...c.keys()])) + 1, tall = (h - BOTTOM) / (highest - LOWEST)
  const y = row => h - BOTTOM - (row + 1 - LOWEST) * tall, colours = [0, 1, 2, 3, 4].map(i => css('d' + i))
  const line = []
  list.forEach((cell, i) => {
    const all = [...cell.values()].reduce((a, b) => a + b, 0)
    for (const [row, n] of cell) {
      const part = n / all
      x.fillStyle = colours[part > 0.3 ? 4 : part > 0.1 ? 3 : part > 0.03 ? 2 : part > 0.005 ? 1 : 0]
      x.fillRect(LEFT + i * wide, y(Math.max(row, LOWEST)), wide - 1, tall - 1)
    }
    const p99 = percentile([...cell].sort((a, b) => a[0] - b[0]).flat(), 0.99)
    if (p99) line.push([LEFT + (i + 0.5) * wide, y(2 * Math.log2(p99 / 0.008)) + tall])
  })
  for (const [colour, width] of [['bg', 4], ['ink', 1.5]]) {
    x.beginPath(); line.forEach(([a, b], i) => x[i ? 'lineTo' : 'moveTo'](a, b))
    x.strokeStyle = css(colour); x.lineWidth = width; x.stroke()
  }
  x.fillStyle = css('ink2')
  for (const m of [0.01, 0.1, 1, 10, 100, 1000]) { const at = y(2 * Math.log2(m / 0.008)) + tall; if (at > 8 && at < h - BOTTOM + 4) x.fillText(m < 1000 ? m + ' ms' : m / 1000 + ' s', 0, at + 4) }
  const long = p.took.length * p.step
  x.fillStyle = css('ink3')
  for (let i = 0; i < 5; i += w < 600 ? 3 : 1) x.fillText(time((p.from + long * i / 5) * 1000).slice(0, long < 1200 ? 8 : 5), LEFT + (w - LEFT) * i / 5, h - 8)
  x.textAlign = 'right'; x.fillText('now', w, h - 8)
  if (chosen.value) {
    const X = t => LEFT + Math.min(1, Math.max(0, (t - p.from) / long)) * (w - LEFT)
    x.fillStyle = css('bg'); x.globalAlpha = 0.75
    x.fillRect(LEFT, 0, X(chosen.value[0]) - LEFT, h - BOTTOM); x.fillRect(X(chosen.value[1]), 0, w, h - BOTTOM); x.globalAlpha = 1
  }
}

function Heat({ p }) {
  const canvas = useRef(), start = useRef(0)
  useEffect(() => {
    const draw = () => paint(canvas.current, p)
    draw()
    addEventListener('resize', draw)
    return () => removeEventListener('resize', draw)
  }, [p, dark.value, chosen.value])
  const at = e => { const r = canvas.current.getBoundingClientRect(); return p.from + Math.min(1, Math.max(0, (e.clientX - r.left - LEFT) / (r.width - LEFT))) * p.took.length * p.step }
  return html`<canvas id="heat" ref=${canvas} aria-label="How long commands took, over time"
    onPointerDown=${e => { start.current = at(e); canvas.current.setPointerCapture(e.pointerId); chosen.value = null }}
    onPointerMove=${e => { if (e.buttons) chosen.value = [Math.min(start.current, at(e)), Math.max(start.current, at(e))] }}
    onPointerUp=${() => { if (chosen.value && chosen.value[1] - chosen.value[0] < p.took.length * p.step / 400) chosen.value = null }}></canvas>`
}

/* shape is a slow command without what differs from call to call: HGETALL user:* */
const shape = words => [words[0].toUpperCase(), ...words.slice(1, 4).map((w, i) => i ? w : w.replace(/\d+|[0-9a-f]{8,}(-[0-9a-f]+)*/g, '*'))].join(' ') + (words.length > 4 ? ' …' : '')

function shapes(list) {
  const all = new Map(), [from, to] = chosen.value || [0, Infinity]
  for (const [, at, micros, words, client, name] of list) {
    if (name == 'console' || at + micros / 1e6 < from - 2 || at > to) continue
    const key = shape(words), s = all.get(key) || { key, first: words[1], times: 0, longest: 0, by: new Set() }
    s.times++; s.longest = Math.max(s.longest, micros / 1000); s.by.add(name || client.replace(/:\d+$/, ''))
    all.set(key, s)
  }
  return [...all.values()].sort((a, b) => b.longest * b.times - a.longest * a.times).slice(0, 12)
}

let before = null // what /commands said last: its counts only grow

/* rates returns what has been called since the last time, the busiest first. */
function rates(now) {
  const seconds = before ? (now.at - before.at) / 1000 : 0, list = []
  for (const c of Object.values(now.commands)) {
    const was = before?.commands[c.name] || { calls: 0, nanos: 0, took: [] }, calls = c.calls - was.calls
    if (!seconds || calls <= 0) continue
    const old = new Map(pairs(was.took || [])), took = pairs(c.took || []).map(([row, n]) => [row, n - (old.get(row) || 0)]).filter(p => p[1] > 0).flat()
    list.push({ name: c.name, calls: calls / seconds, busy: (c.nanos - was.nanos) / seconds, p50: percentile(took, 0.5), p99: percentile(took, 0.99) })
  }
  before = now
  return list.sort((a, b) => b.busy - a.busy)
}

async function ask() {
  const [c, s] = await Promise.all([getJSON('/commands').catch(() => null), run(['SLOWLOG', 'GET', '256'])])
  if (c) { const first = !before, list = rates(c); if (!first) commands.value = list; else setTimeout(ask, 700) }
  if (!s.failed) slow.value = s.value
}

/* askThen finds the hot keys and the events of a span. */
async function askThen(span) {
  const from = Math.floor(span[0]), to = Math.ceil(span[1])
  const [hot, lines] = await Promise.all([`/hot?from=${from}&to=${to}`, '/log'].map(path => getJSON(path).catch(() => [])))
  if (chosen.value == span) then.value = { hot, lines: lines.filter(l => l.at >= from * 1000 && l.at <= to * 1000).slice(0, 12) }
}

/* What the load can be told by. Nobody times a shard by itself. */
const BY = {
  command: () => commands.value.map(c => ({ ...c, name: c.name.toUpperCase() })),
  node: () => view.value.nodes.map(n => ({ ...n.second, name: n.name, calls: n.second.commands, busy: n.second.cpu })),
  shard: () => view.value.shards.map((s, i) => ({ name: 'shard ' + i, calls: s.work, busy: s.work })),
}

function Load() {
  const list = BY[by.value]().sort((a, b) => b.busy - a.busy), total = list.reduce((sum, c) => sum + c.busy, 0) || 1, timed = by.value != 'shard'
  return html`<table><thead><tr><th><span class="seg">${Object.keys(BY).map(g => html`<button class=${g == by.value ? 'on' : ''} onClick=${() => { by.value = g }}>${g[0].toUpperCase() + g.slice(1)}</button>`)}</span></th>
    <th class="r">A second</th><th class="x">Share of ${timed ? 'time' : 'commands'}</th>${timed && html`<th class="r x">p50 ms</th><th class="r">p99 ms</th>`}</tr></thead><tbody>${
    list.slice(0, 12).map(c => html`<tr key=${c.name}><td class="m">${c.name}</td><td class="r">${si(c.calls)}</td><td class="x"><${Share} part=${c.busy / total}/>${Math.round(100 * c.busy / total)} %</td>
      ${timed && html`<td class="r x">${c.p50.toFixed(2)}</td><td class="r">${c.p99.toFixed(2)}</td>`}</tr>`)}</tbody></table>`
}

const Slow = ({ found }) => html`<table id="slow"><thead><tr><th><b>Slow commands</b></th><th class="r">Times</th><th class="r">Longest</th><th class="x">By</th></tr></thead><tbody>${
  found.map(f => html`<tr key=${f.key}><td><${KeyLink} name=${f.first || ''}>${f.key}<//></td><td class="r">${f.times}</td><td class="r">${millis(f.longest)}</td>
    <td class="x">${[...f.by].slice(0, 2).join(', ')}${f.by.size > 2 ? ' …' : ''}</td></tr>`)}
  ${!found.length && html`<tr><td class="q" colspan="4">None took longer than slowlog-log-slower-than.</td></tr>`}</tbody></table>`

const Then = ({ hot, lines }) => html`<div><${Hot} hot=${hot}/><h3 class="gap">What happened then</h3>
  ${lines.map(l => html`<div class="ev"><span class="q">${time(l.at)}</span><span>${l.say}</span></div>`)}${!lines.length && html`<p class="q">Nothing.</p>`}</div>`

export function Speed() {
  const span = chosen.value, found = shapes(slow.value)
  useEffect(() => { ask(); const t = setInterval(ask, 2000); return () => { clearInterval(t); chosen.value = null } }, [])
  useEffect(() => { then.value = null; const t = span && setTimeout(askThen, 150, span); return () => clearTimeout(t) }, [span]) // once the pointer rests
  const say = found.length ? `${found[0].key} ${span ? 'took' : 'takes'} longest.` : span ? 'Nothing was slow then.' : view.value.second.commands ? 'Nothing is slow.' : 'Nobody asks for anything just now.'
  return html`<${Lead} say=${say} why=${span ? `${time(span[0] * 1000)} to ${time(span[1] * 1000)} only: Esc ends that` : 'How long commands took. Drag over a spike to see only that'}>
      <${Draft} command="CONFIG SET slowlog-log-slower-than ">Set what is slow<//><//>
    ${past.value && html`<${Heat} p=${past.value}/>`}
    <div class="two halves">${!span ? html`<${Load}/>` : then.value ? html`<${Then} ...${then.value}/>` : html`<div></div>`}<${Slow} found=${found}/></div>`
}
