// Components and hooks that several screens share.
import { useEffect } from 'preact/hooks'
import { html } from './html.js'
import { capitalize, formatPercent, formatRate } from './format.js'

// usePolling calls poll immediately, and then at an interval for as long as the component is mounted.
export function usePolling(seconds, poll) {
  useEffect(() => {
    poll()
    const timer = setInterval(poll, seconds * 1000)
    return () => clearInterval(timer)
  }, [])
}

// onEnter returns a keydown handler that passes an input's value and the input to submit when Enter is pressed.
export const onEnter = submit => event => { if (event.key == 'Enter') submit(event.target.value, event.target) }

export const themeColor = name => getComputedStyle(document.documentElement).getPropertyValue('--' + name).trim()
export const chartFont = () => '12px ' + getComputedStyle(document.body).fontFamily

// mountPlot creates a plot that fills container until unmount is called.
export function mountPlot(container, options, data) {
  const size = () => ({ width: container.clientWidth, height: container.clientHeight })
  const plot = new uPlot({ ...options, ...size() }, data, container)
  const observer = new ResizeObserver(() => plot.setSize(size()))
  observer.observe(container)
  const unmount = () => {
    observer.disconnect()
    plot.destroy()
  }
  return { plot, unmount }
}

// ScreenHeader shows a screen's one-sentence summary. Its children are the screen's controls.
export const ScreenHeader = ({ summary, hint, children }) => html`
  <div class="screen-header"><h2>${summary}</h2><span class="muted">${hint}</span>${children}</div>`

export const PermissionDenied = ({ subject, requires }) => html`
  <${ScreenHeader} summary=${`You do not have permission to view the ${subject}.`} hint=${'Requires ' + requires}/>`

// Tabs lets the user set the signal selected to one of the options.
export const Tabs = ({ id, label, options, selected }) => html`
  <span class="tabs" id=${id}>
    ${label}
    ${options.map(option => html`
      <button class=${option == selected.value ? 'active' : ''} onClick=${() => { selected.value = option }}>
        ${capitalize(option)}
      </button>`)}
  </span>`

// FilterInput binds a text field to the signal filter.
export const FilterInput = ({ placeholder, filter }) => html`
  <input class="filter" placeholder=${placeholder} aria-label="Filter" value=${filter.value}
    onInput=${event => { filter.value = event.target.value }}/>`

// Only Troupe's own guides become links, because a message can quote a key that looks like any address.
const GUIDE_URL = /(https:\/\/github\.com\/troupedb\/troupe\/blob\/main\/docs\/operating\/\w+\.md#[\w-]+)/
const linkGuides = text => text.split(GUIDE_URL).map((part, i) => i % 2 ?
  html`<a href=${part} target="_blank" rel="noreferrer"><u>the guide</u></a>.` : part)

// Prose shows a message from a node, in which commands are enclosed in backticks.
export const Prose = ({ text }) =>
  text.split('`').map((part, i) => i % 2 ? html`<code>${part}</code>` : linkGuides(part))

export const KeyLink = ({ name, children }) => html`
  <a class="mono key-link" href=${'#keys/' + encodeURIComponent(name)}>${children || name}</a>`

// InlineBar is a small bar that precedes a number in a table.
export const InlineBar = ({ fraction }) => html`
  <span class="inline-bar" style=${{ width: `calc(var(--table-unit) * ${150 * fraction})` }}></span>`

export const ProgressBar = ({ fraction }) => html`
  <div class="progress"><i style=${{ width: 100 * Math.min(1, Math.max(0, fraction)) + '%' }}></i></div>`

export const EventRow = ({ time, message }) => html`
  <div class="event"><span class="muted">${time}</span><span>${message}</span></div>`

// Details lists [name, value] pairs, without those that have no value.
export const Details = ({ rows }) => html`
  <dl class="details">
    ${rows.filter(([, value]) => value).map(([name, value]) => html`<dt class="muted">${name}</dt><dd>${value}</dd>`)}
  </dl>`

export const nodeURL = name => '#node/' + encodeURIComponent(name)

export const HotKeys = ({ keys }) => html`
  <table id="hot-keys" class="spaced">
    <thead><tr><th><b>Hot keys</b></th><th>Share of time</th><th class="right">Calls/s</th></tr></thead>
    <tbody>
      ${keys.slice(0, 8).map(key => html`
        <tr key=${key.name}>
          <td><${KeyLink} name=${key.name}/></td>
          <td><${InlineBar} fraction=${key.fraction}/>${formatPercent(key.fraction)}</td>
          <td class="right">${formatRate(key.calls)}</td>
        </tr>`)}
      ${!keys.length && html`<tr><td class="muted" colspan="3">No hot keys.</td></tr>`}
    </tbody>
  </table>`

const ICONS = {
  ok: html`
    <circle cx="10" cy="10" r="10" fill="currentColor"/>
    <path d="M5.6 10.3l3 2.9 5.8-6.3" fill="none" stroke="var(--background)" stroke-width="2"/>`,
  warn: html`
    <path d="M10 1.5L19.2 18.2H.8z" fill="currentColor" stroke="currentColor" stroke-linejoin="round"/>
    <path d="M10 7v5.4M10 14.2v2" stroke="var(--icon-cutout, var(--background))" stroke-width="2"/>`,
  critical: html`
    <path d="M6 .5h8L19.5 6v8L14 19.5H6L.5 14V6z" fill="currentColor"/>
    <path d="M6.4 6.4l7.2 7.2M13.6 6.4l-7.2 7.2" stroke="var(--icon-cutout, var(--background))" stroke-width="2.2"/>`,
  unused: html`<circle cx="10" cy="10" r="8.8" fill="none" stroke="currentColor" stroke-width="2.2"/>`,
}

export const StatusIcon = ({ level }) => html`
  <svg class="icon" viewBox="0 0 20 20" aria-hidden="true">${ICONS[level]}</svg>`

// squareGrid draws one square for each item. styleOf returns an item's CSS class and its size from 0 to 1. The squares
// of a class share one SVG path, because a cluster may have a thousand shards.
export function squareGrid(items, columns, cell, styleOf, selectedIndex = -1) {
  const square = (x, y, side) => `M${x},${y}h${side}v${side}h-${side}z`
  const paths = {}
  let selection = null
  items.forEach((item, i) => {
    const [className, size] = styleOf(item), x = i % columns * cell, y = Math.floor(i / columns) * cell
    const strokeInset = className.startsWith('load-') ? 0 : 0.5 // The other classes are outlined.
    const inset = Math.max(1, Math.round(cell * (1 - Math.max(size, 0.16)) / 2)) + strokeInset
    paths[className] ||= []
    paths[className].push(square(x + inset, y + inset, cell - 2 * inset))
    if (i == selectedIndex) selection = html`<path class="selection" d=${square(x + 0.75, y + 0.75, cell - 1.5)}/>`
  })
  return html`
    ${Object.entries(paths).map(([name, squares]) => html`<path key=${name} class=${name} d=${squares.join('')}/>`)}
    ${selection}`
}
