// Four strips on one time axis: commands, latency, memory, traffic.
import { signal } from '@preact/signals'
import { useEffect, useRef } from 'preact/hooks'
import { html } from './html.js'
import { view, past, dark, chosen, go } from './state.js'
import { percentile } from './took.js'
import { css, fig, si, millis, bytes } from './parts.js'

const pointed = signal(-1) // the moment that the pointer is at, -1: none

const nice = x => { const p = 10 ** Math.floor(Math.log10(x)); return [1, 1.5, 2, 2.5, 3, 4, 5, 6, 8, 10].find(m => m * p >= x) * p }
const plain = s => s.replace(/\.0+ /, ' ').replace(/(\.\d)0 /, '$1 ')

const LEAST = 0.001 // ms, where the axis of latency begins

/* What each strip draws: lines, and how its axis is labelled. */
const STRIPS = [
  { name: 'Commands', usual: 'commands', lines: p => [p.values.commands], unit: si, figure: s => si(s.commands) + '/s', more: s => s.commands ? Math.round(100 * s.reads / s.commands) + ' % reads' : 'none' },
  { name: 'Latency, p99', usual: 'p99', log: true, lines: p => [p.p99, p.p50], unit: millis, figure: s => millis(s.p99), more: s => 'half below ' + millis(s.p50) },
  { name: 'Memory', fill: true, lines: p => [p.values.memory], unit: bytes, figure: s => bytes(s.memory), more: () => 'of ' + plain(bytes(limit())), top: high => high > limit() / 10 ? limit() : 0 /* next to nothing would be no line */ },
  { name: 'Traffic out', usual: 'out', lines: p => [p.values.out, p.values.in], unit: bytes, figure: s => bytes(s.out) + '/s', more: s => bytes(s.in) + '/s in' },
]
const limit = () => view.value.limit

/* at is the second that is pointed at, else the last one. */
function at() {
  const p = past.value, i = pointed.value
  if (!p || i < 0 || i >= p.took.length) return view.value.second
  return { ...Object.fromEntries(Object.entries(p.values).map(([k, list]) => [k, list[i]])), p50: percentile(p.took[i], 0.5), p99: percentile(p.took[i], 0.99) }
}

const marks = names => u => { // events are thin lines, with their names above the first strip
  const { ctx } = u
  let free = Infinity
  ctx.save() // uPlot remembers how it has left the canvas
  for (const e of view.value.events) {
    const x = Math.round(u.valToPos(e.at / 1000, 'x', true))
    if (!e.short || x < u.bbox.left || x > u.bbox.left + u.bbox.width) continue
    ctx.fillStyle = css('ink3')
    ctx.fillRect(x, 0, 1, u.bbox.top + u.bbox.height)
    const wide = ctx.measureText(e.short).width, from = Math.min(x, u.bbox.left + u.bbox.width - wide - 4)
    if (names && from + wide < free) { ctx.textAlign = 'left'; ctx.fillText(e.short, from + 4, 12 * devicePixelRatio); free = from - 8 }
  }
  ctx.restore()
}

/* usual is the range that a strip usually stays in. It is that of this hour, so only the last minutes have it. */
const usual = strip => past.peek()?.step == 1 && view.peek().usual?.[strip.usual] || [0, 0]

const band = strip => u => {
  if (!usual(strip)[1]) return
  const [low, high] = usual(strip).map(v => u.valToPos(Math.max(v, LEAST), 'y', true))
  u.ctx.save()
  u.ctx.fillStyle = css('use')
  u.ctx.fillRect(u.bbox.left, high - 2, u.bbox.width, low - high + 4)
  u.ctx.restore()
}

/* dragged shows on the screen Speed what happened in the seconds that were dragged over. */
function dragged(u) {
  if (u.select.width < 3) return
  chosen.value = [u.select.left, u.select.left + u.select.width].map(x => u.posToVal(x, 'x'))
  go('speed')
}

function options(strip, width, height) {
  const axis = { stroke: () => css('ink3'), font: '12px ' + getComputedStyle(document.body).fontFamily, ticks: { show: false }, grid: { show: false } }
  return {
    width, height, padding: [strip == STRIPS[0] ? 20 : 12, 0, 0, 0], legend: { show: false },
    cursor: { sync: { key: 'time' }, points: { show: false }, y: false, drag: { x: true, y: false, setScale: false } },
    scales: {
      x: { time: false }, y: {
        distr: strip.log ? 3 : 1,
        range: (_, low, high) => strip.log ? [LEAST, Math.max(10, 10 ** Math.ceil(Math.log10(Math.max(high, usual(strip)[1]) || 1)))] : [0, Math.max(strip.top?.(high) || 0, nice((Math.max(high, usual(strip)[1]) || 1) * 1.15))],
      },
    },
    axes: [{ ...axis, show: false }, { ...axis, size: 64, space: 36, values: (_, marks) => marks.map(m => m == null || (strip.log ? m <= LEAST : !m) ? '' : plain(strip.unit(m)).replace('.00', '')) }],
    series: [{}, { points: { show: false }, stroke: () => css('data'), width: 1.5, fill: strip.fill && (() => css('d0') + '80') }, { points: { show: false }, stroke: () => css('d2'), width: 1 }].slice(0, strip.lines(sample).length + 1),
    hooks: { setCursor: [u => { pointed.value = u.cursor.idx ?? -1 }], setSelect: [dragged], drawAxes: [band(strip)], draw: [marks(strip == STRIPS[0])] },
  }
}
const sample = { values: {}, p99: [], p50: [] }

function Chart({ strip, data }) {
  const place = useRef(), plot = useRef()
  useEffect(() => {
    const size = () => ({ width: place.current.clientWidth, height: place.current.clientHeight })
    plot.current = new uPlot(options(strip, size().width, size().height), [data.x, ...strip.lines(data)], place.current)
    const watch = new ResizeObserver(() => plot.current.setSize(size()))
    watch.observe(place.current)
    return () => { watch.disconnect(); plot.current.destroy() }
  }, [dark.value])
  useEffect(() => { plot.current.setData([data.x, ...strip.lines(data)]) }, [data])
  return html`<div class="chart" ref=${place} onPointerLeave=${() => { pointed.value = -1 }}></div>`
}

let last = {} // so that a strip draws only when there is news
function drawn() {
  const p = past.value
  if (last.of == p) return last.data
  const gone = v => v || null // latency needs commands
  last = { of: p, data: { ...p, x: p.took.map((_, i) => p.from + i * p.step), p99: p.took.map(t => gone(percentile(t, 0.99))), p50: p.took.map(t => gone(percentile(t, 0.5))) } }
  return last.data
}

function Axis({ p }) {
  const end = p.from + p.took.length * p.step, long = p.took.length * p.step, every = [60, 120, 300, 600, 1800, 3600, 7200, 43200, 86400].find(e => long / e <= 6)
  const ticks = []
  const shift = new Date().getTimezoneOffset() * 60
  for (let t = Math.ceil((p.from - shift) / every) * every + shift; t < end - long / 8; t += every) ticks.push(t)
  const name = t => { const d = new Date(t * 1000); return every >= 43200 ? d.toLocaleDateString('en', { weekday: 'short', hour: '2-digit', hour12: false }) : d.toTimeString().slice(0, 5) }
  return html`<p class="axis">${p.step == 1 && view.value.usual && html`<span class="usual"><i class="lg"></i> Usual ${view.value.usual.daily ? 'at this hour' : 'in the last hour'}</span>`}${ticks.map(t => html`<span style=${{ left: 100 * (t - p.from) / long + '%' }}>${name(t)}</span>`)}<span class="end">now</span></p>`
}

export function Strips() {
  if (!past.value) return html`<div class="strips"></div>`
  const s = at(), data = drawn()
  return html`<div class="strips">${STRIPS.map(strip => html`<div class="strip" key=${strip.name}>
    <div><span class="q">${strip.name}</span><p class="fig">${fig(strip.figure(s))}</p><span class="q">${strip.more(s)}</span></div>
    <${Chart} strip=${strip} data=${data}/></div>`)}<${Axis} p=${past.value}/></div>`
}
