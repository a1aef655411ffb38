// Numbers, names and small pieces that all screens share.
import { useEffect } from 'preact/hooks'
import { html } from './html.js'

/* Three digits that matter, one unit. */
const n3 = x => x >= 99.5 ? Math.round(x).toLocaleString('en') : x >= 9.95 ? x.toFixed(1) : x.toFixed(2)
export const si = x => x < 999.5 ? Math.round(x) + ' ' : x < 999.5e3 ? n3(x / 1e3) + ' k' : x < 999.5e6 ? n3(x / 1e6) + ' M' : n3(x / 1e9) + ' G'
export const bytes = x => x < 1e3 ? Math.round(x) + ' B' : x < 999.5e3 ? n3(x / 1e3) + ' KB' : x < 999.5e6 ? n3(x / 1e6) + ' MB' : x < 999.5e9 ? n3(x / 1e9) + ' GB' : n3(x / 1e12) + ' TB'
export const millis = x => x > 0 && x < 0.0995 ? Math.round(x * 1e3) + ' µs' : x < 999.5 ? n3(x) + ' ms' : n3(x / 1e3) + ' s'
export const exact = x => Math.round(x).toLocaleString('en')
export const plural = (n, what) => `${exact(n)} ${what}${n == 1 ? '' : 's'}`
export const age = s => s < 120 ? Math.round(s) + ' s' : s < 7200 ? Math.round(s / 60) + ' min' : s < 172800 ? Math.round(s / 3600) + ' h' : Math.round(s / 86400) + ' days'

const two = n => String(n).padStart(2, '0')
export const time = t => { const d = new Date(t); return [d.getHours(), d.getMinutes(), d.getSeconds()].map(two).join(':') }
/* when is a time today, or the day. */
export const when = t => new Date(t).toDateString() == new Date().toDateString() ? time(t) :
  Date.now() - t < 6 * 864e5 ? new Date(t).toLocaleDateString('en', { weekday: 'long' }) : new Date(t).toLocaleDateString('en', { day: 'numeric', month: 'short' })

/* every runs f now and every so many seconds, while the screen is open. */
export const every = (seconds, f) => useEffect(() => { f(); const t = setInterval(f, seconds * 1000); return () => clearInterval(t) }, [])

export const css = name => getComputedStyle(document.documentElement).getPropertyValue('--' + name).trim()
export const pairs = list => Array.from({ length: list.length / 2 }, (_, i) => [list[2 * i], list[2 * i + 1]])

/* quote writes a word as redis-cli reads it. */
export const quote = word => /^[\w:.\-{}@/]+$/.test(word) ? word :
  '"' + word.replace(/["\\]/g, '\\$&').replace(/[\0-\x1f]/g, c => '\\x' + c.charCodeAt(0).toString(16).padStart(2, '0')) + '"'

export const KeyLink = ({ name, children }) => html`<a class="m key" href=${'#keys/' + encodeURIComponent(name)}>${children || name}</a>`
/* Share is a bar before a figure in a table. */
export const Share = ({ part }) => html`<span class="in" style=${{ width: `calc(var(--u) * ${150 * part})` }}></span>`

/* Hot are keys that take much time. */
export const Hot = ({ hot }) => html`<table id="hot" class="gap"><thead><tr><th><b>Hot keys</b></th><th>Of all time</th><th class="r">A second</th></tr></thead><tbody>${
  hot.slice(0, 8).map(k => html`<tr key=${k.name}><td><${KeyLink} name=${k.name}/></td><td><${Share} part=${k.part}/>${Math.round(100 * k.part)} %</td><td class="r">${si(k.calls)}</td></tr>`)}
  ${!hot.length && html`<tr><td class="q" colspan="3">No key stands out.</td></tr>`}</tbody></table>`

/* fig sets the unit of a figure smaller than its digits. */
export const fig = s => { const [, n, unit] = s.match(/^(\S+) ?(.*)$/); return html`${n} <i>${unit}</i>` }

const GLYPHS = {
  ok: html`<circle cx="10" cy="10" r="10" fill="currentColor"/><path d="M5.6 10.3l3 2.9 5.8-6.3" fill="none" stroke="var(--bg)" stroke-width="2"/>`,
  warn: html`<path d="M10 1.5L19.2 18.2H.8z" fill="currentColor" stroke="currentColor" stroke-linejoin="round"/><path d="M10 7v5.4M10 14.2v2" stroke="var(--x,var(--bg))" stroke-width="2"/>`,
  bad: html`<path d="M6 .5h8L19.5 6v8L14 19.5H6L.5 14V6z" fill="currentColor"/><path d="M6.4 6.4l7.2 7.2M13.6 6.4l-7.2 7.2" stroke="var(--x,var(--bg))" stroke-width="2.2"/>`,
  open: html`<circle cx="10" cy="10" r="8.8" fill="none" stroke="currentColor" stroke-width="2.2"/>`,
}
export const Glyph = ({ level }) => html`<svg class="g" viewBox="0 0 20 20" aria-hidden="true">${GLYPHS[level]}</svg>`
export const Bar = ({ part }) => html`<div class="bar"><i style=${{ width: 100 * Math.min(1, Math.max(0, part)) + '%' }}></i></div>`

/* Lead is the sentence that answers a screen's question. */
export const Lead = ({ say, why, children }) => html`<div class="lead"><h2>${say}</h2><span class="q">${why}</span>${children}</div>`

/* squares draws shards or nodes in columns, one path for each class: f gives class and size (0 to 1) of each. */
export function squares(list, columns, cell, f, marked = -1) {
  const paths = {}
  let ring = null
  list.forEach((item, i) => {
    const [kind, size] = f(item), x = i % columns * cell, y = Math.floor(i / columns) * cell
    const edge = Math.max(1, Math.round(cell * (1 - Math.max(size, 0.16)) / 2)), half = /[lp]/.test(kind[0]) ? 0 : 0.5, w = cell - 2 * edge - 2 * half
    ;(paths[kind] ||= []).push(`M${x + edge + half},${y + edge + half}h${w}v${w}h-${w}z`)
    if (i == marked) ring = html`<path class="sel" d="M${x + 0.75},${y + 0.75}h${cell - 1.5}v${cell - 1.5}h-${cell - 1.5}z"/>`
  })
  return html`${Object.entries(paths).map(([kind, d]) => html`<path key=${kind} class=${kind} d=${d.join('')}/>`)}${ring}`
}

/* level is a shard's load as one of five colours, against the mean. */
export const level = (work, mean) => !mean || work < 0.6 * mean ? 0 : work < 1.1 * mean ? 1 : work < 1.9 * mean ? 2 : work < 8 * mean ? 3 : 4
