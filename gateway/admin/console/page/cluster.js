// The Cluster screen: where shards and replicas are, and whether it is safe to stop a node.
import { signal } from '@preact/signals'
import { html } from './html.js'
import { view, outage, screenArgument } from './state.js'
import { nodeLoad } from './charts.js'
import { CommandButton, PrefillButton } from './command-line.js'
import { RebalanceLink, describePlan } from './rebalance.js'
import { ProgressBar, Prose, ScreenHeader, nodeURL, squareGrid } from './components.js'
import { formatBytes, formatPercent, formatRate, formatSeconds, plural, quoteArgument } from './format.js'
import { sumOf } from './lists.js'

const CELL_PIXELS = 27
const MAX_DETAILED_NODES = 8 // A larger cluster is shown as a grid of thumbnails.
const MAX_LARGE_THUMBNAILS = 48
const STALE_MILLIS = 4000
const LOAD_THRESHOLDS = [0.6, 1.1, 1.9, 8] // multiples of the mean command rate at which a shard's color changes

const selectedShard = signal(0)
let selectionPinned = false // A click pins the selection, so that it survives the way to the shard's buttons.

export const isResponsive = node => ['up', 'leaving', 'stopping'].includes(node.state)
const nodeByNumber = number => view.value.nodes.find(node => node.number == number)
export const namesOf = numbers => numbers.map(number => nodeByNumber(number)?.name).join(', ')
const cpuFraction = node => node.last_second.cpu / (node.processors || 1)

// shardStyles returns the squareGrid styles for primaries and replicas. They are relative to all of the shards.
function shardStyles(shards) {
  const maxBytes = Math.max(...shards.map(shard => shard.bytes)) || 1, meanRate = sumOf(shards, 'rate') / shards.length
  const size = shard => Math.sqrt(shard.bytes / maxBytes)
  const load = shard => meanRate ? LOAD_THRESHOLDS.filter(factor => shard.rate >= factor * meanRate).length : 0
  return {
    primary: shard => [!shard.up ? 'unavailable' : shard.to ? 'moving' : 'load-' + load(shard), size(shard)],
    replica: shard => ['replica', size(shard)],
    syncing: shard => ['moving', size(shard)],
  }
}

const Legend = () => html`
  <span>
    Size shows memory; color shows load: idle
    ${[0, 1, 2, 3, 4].map(i => html`<span class="swatch" style=${{ background: `var(--load-${i})` }}></span>`)} busy
  </span>`

// ShardGrid draws the shards with the given numbers. The pointer or the arrow keys select one, which outlines its
// replicas.
function ShardGrid({ numbers, styleOf }) {
  const { shards } = view.value, columns = shards.length > 64 ? 16 : 8
  const rows = Math.max(1, Math.ceil(numbers.length / columns))
  const select = event => {
    if (event.type == 'click') selectionPinned = true
    else if (selectionPinned) return
    const box = event.currentTarget.getBoundingClientRect(), cell = box.width / columns
    const row = Math.floor((event.clientY - box.top) / cell), column = Math.floor((event.clientX - box.left) / cell)
    selectedShard.value = numbers[row * columns + column] ?? selectedShard.value
  }
  const step = event => {
    const distance = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -columns, ArrowDown: columns }[event.key]
    if (!distance) return
    event.preventDefault()
    const index = numbers.indexOf(selectedShard.value)
    selectionPinned = true
    selectedShard.value = numbers[index < 0 ? 0 : index + distance] ?? selectedShard.value
  }
  return html`
    <svg viewBox=${`0 0 ${CELL_PIXELS * columns} ${CELL_PIXELS * rows}`} onPointerMove=${select} onClick=${select}
        tabindex=${numbers.length ? 0 : -1} aria-label="Shards. Select one with the arrow keys" onKeyDown=${step}>
      ${squareGrid(numbers, columns, CELL_PIXELS, i => styleOf(shards[i]), numbers.indexOf(selectedShard.value))}
    </svg>`
}

function describeNode(node, down, shardCount) {
  const staleness = `stats are ${formatSeconds(node.age / 1000)} old`
  if (down) return node.age >= 0 ? `${node.state}; ${staleness}` : node.state
  if (node.age > STALE_MILLIS) return staleness
  return [
    node.zone && 'zone ' + node.zone,
    node.witness && 'witness (votes, stores no keys)',
    node.is_leader && 'catalog leader',
    node.state == 'stopping' && 'stopping',
    node.state == 'leaving' && (shardCount ? 'draining' : 'drained'),
  ].filter(Boolean).join(', ')
}

export function NodeActions({ node }) {
  if (!view.value.quorum) return null // The catalog would refuse them.
  const name = quoteArgument(node.name)
  if (node.state == 'down') return html`<${CommandButton} command=${'TROUPE REMOVE ' + name}>Remove node…<//>`
  return view.value.nodes.length > 1 && node.state == 'up' && html`
    <${CommandButton} command=${'TROUPE DRAIN ' + name}>Drain…<//>`
}

// describeShare compares a node's part of the cluster's data with its part of the capacity of the nodes that are up.
export function describeShare(node) {
  const { nodes } = view.value, capacity = sumOf(nodes.filter(other => other.state == 'up'), 'capacity')
  if (node.state != 'up' || !node.capacity || outage.value) return ''
  const data = formatPercent(node.bytes / (sumOf(nodes, 'bytes') || 1))
  return `${data} of data, ${formatPercent(node.capacity / capacity)} of capacity`
}

function NodeCard({ node, styles }) {
  const { shards, replication_factor: replicationFactor } = view.value, stats = node.last_second
  const down = !isResponsive(node)
  const select = matches => [...shards.keys()].filter(i => matches(shards[i]))
  const served = select(shard => shard.primary == node.number)
  const isSyncing = shard => shard.syncing.includes(node.number)
  const replicated = select(shard => shard.in_sync.includes(node.number)), syncing = select(isSyncing)
  const unavailable = (down || !view.value.quorum) && served.length > 0
  const lacking = served.filter(i => shards[i].under_replicated).length
  return html`
    <div class=${'card' + (down || node.age > STALE_MILLIS ? ' stale' : '')} id=${'node-' + node.number}>
      <h3>
        <a class="node-link" href=${nodeURL(node.name)}>${node.name}</a>
        <span class=${down ? 'text-critical' : 'muted'}>${describeNode(node, down, served.length)}</span>
      </h3>
      ${node.age < 0 ? html`<p class="muted padded">It has not reported its CPU, memory and load.</p>` : html`
        <div class="node-stats">
          <span class="muted">CPU</span>
          <b>${formatPercent(cpuFraction(node))}</b>
          <${ProgressBar} fraction=${cpuFraction(node)}/>
          <span class="muted">Memory</span>
          <span><b>${formatBytes(stats.memory)}</b> of ${formatBytes(node.memory_limit)}</span>
          <${ProgressBar} fraction=${stats.memory / (node.memory_limit || 1)}/>
          <span class="muted">Share</span>
          <span class="wide">${describeShare(node) || '–'}</span>
          <span class="muted">Load</span>
          <span><b>${formatRate(nodeLoad(stats))}</b>/s</span>
        </div>`}
      <div class="actions">
        <a class="button safe" href=${nodeURL(node.name)}>Details</a><${NodeActions} node=${node}/>
      </div>
      <h4>
        Primary for ${plural(served.length, 'shard')}${unavailable && ' (unavailable)'}
        ${!down && lacking > 0 && html`, <b class="text-warn">${lacking} under-replicated</b>`}
      </h4>
      <${ShardGrid} numbers=${served} styleOf=${styles.primary}/>
      ${replicationFactor > 1 && !down && !node.witness && html`
        <h4>
          ${replicated.length + syncing.length ? `Replica for ${plural(replicated.length, 'shard')}` :
            'Not a replica for other nodes'}
          ${syncing.length > 0 && html`, <b class="text-warn">receiving ${syncing.length}</b>`}
        </h4>
        <${ShardGrid} numbers=${[...replicated, ...syncing]}
            styleOf=${shard => isSyncing(shard) ? styles.syncing(shard) : styles.replica(shard)}/>`}
    </div>`
}

function ShardCard() {
  const { shards, nodes } = view.value
  const number = Math.min(selectedShard.value, shards.length - 1), shard = shards[number] // The node may lag a split.
  const primary = nodeByNumber(shard.primary), replicas = namesOf(shard.in_sync)
  const cause = view.value.quorum ? `${primary?.name || 'its primary'} is not responding` : outage.value
  return html`
    <div class="card minor">
      <h3>Shard ${number}<span class="muted">slots ${shard.slots[0]} to ${shard.slots[1]}</span></h3>
      <p>
        ${shard.up ? `Primary: ${primary?.name}` : `Unavailable: ${cause}`}
        ${replicas ? `. Replicas: ${replicas}.` : '. No replicas.'}
        ${shard.syncing.length > 0 && ` Syncing to ${namesOf(shard.syncing)}.`}
        ${shard.under_replicated && html` <b class="text-warn">Under-replicated.</b>`}
        ${shard.no_room && ' No node has room for a replica.'}
      </p>
      ${shard.up && html`
        <p class="muted">${plural(shard.keys, 'key')}, ${formatBytes(shard.bytes)}, ${formatRate(shard.rate)}/s</p>`}
      ${shard.to && html`
        <p>
          ${shard.split_at ? `Splitting off slots ${shard.split_at} to ${shard.slots[1]}` : 'Moving'}
          ${` to ${nodeByNumber(shard.to)?.name}.`}
        </p>`}
      ${shard.up && html`
        <div class="actions">
          ${nodes.length > 1 && html`<${PrefillButton} command=${`TROUPE MOVE ${number} `}>Move shard…<//>`}
          ${shard.slots[0] < shard.slots[1] && html`
            <${PrefillButton} command=${`TROUPE SPLIT ${number} `}>Split shard…<//>`}
        </div>`}
    </div>`
}

function CatalogCard() {
  const { nodes } = view.value, voters = nodes.filter(node => node.is_voter), up = voters.filter(isResponsive).length
  const spare = view.value.quorum ? up - Math.floor(voters.length / 2) - 1 : -1
  const noSpare = spare < 0 && voters.length ? 'Quorum is lost.' : 'Losing any voter would lose quorum.'
  return html`
    <div class="card minor">
      <h3>Catalog</h3>
      <p>Leader: ${nodes.find(node => node.is_leader)?.name || 'none'}. Voters up: ${up} of ${voters.length}.</p>
      <p class="muted">
        ${spare > 0 ? `Quorum survives the loss of ${plural(spare, 'voter')}.` : noSpare}
      </p>
    </div>`
}

const BalanceCard = ({ planned, headroom }) => outage.value ? html`
  <div class="card minor"><h3>Capacity and balance</h3><p>Unknown, because ${outage.value}.</p></div>` : html`
  <div class="card minor">
    <h3>Capacity and balance</h3>
    ${headroom && html`<p>${headroom}</p>`}
    ${planned.length ? html`<p>A rebalance would ${describePlan(planned)}.</p>` :
      !view.value.hub && html`<p>The shards are balanced.</p>`}
    <p class="muted">Shards stay available while they move or split.</p>
    <div class="actions"><${RebalanceLink}/></div>
  </div>`

// NodeThumbnails lists the nodes that are not up first, and then the others by CPU usage.
function NodeThumbnails({ nodes, styles }) {
  const isUp = node => node.state == 'up'
  const sorted = [...nodes].sort((a, b) => isUp(a) - isUp(b) || b.last_second.cpu - a.last_second.cpu)
  const shardsOf = node => view.value.shards.filter(shard => shard.primary == node.number)
  const columns = nodes.length > MAX_LARGE_THUMBNAILS ? 12 : 8
  const grid = shards => html`
    <svg viewBox=${`0 0 ${19 * columns} ${19 * Math.max(1, Math.ceil(shards.length / columns))}`}>
      ${squareGrid(shards, columns, 19, styles.primary)}
    </svg>`
  return html`
    <div class="thumbnails">
      ${sorted.map(node => html`
        <a key=${node.number} href=${'#cluster/' + node.name}>
          <p>
            <b>${node.name}</b>
            <span class=${isUp(node) ? 'muted' : 'text-critical'}>
              ${isUp(node) ? formatPercent(cpuFraction(node)) : node.state}
            </span>
          </p>
          ${grid(shardsOf(node))}
        </a>`)}
    </div>`
}

export function Cluster() {
  const { nodes, shards, planned, headroom, placement, commands, stop_advice: [advice, reason] } = view.value
  const styles = shardStyles(shards)
  const exact = nodes.filter(node => node.name == screenArgument.value) // node-1 must not also select node-10.
  const matching = exact.length ? exact : nodes.filter(node => node.name.includes(screenArgument.value))
  const shown = matching.length ? matching : nodes, compact = shown.length > MAX_DETAILED_NODES
  return html`
    <${ScreenHeader} summary=${advice} hint=${compact ? 'Busiest nodes first' : reason}><${Legend}/><//>
    ${view.value.quorum && placement && html`
      <p id="placement" class="padded">
        <b>${placement.summary}</b> <span class="muted"><${Prose} text=${placement.detail}/></span>
      </p>`}
    ${compact ? html`<${NodeThumbnails} nodes=${shown} styles=${styles}/>` : html`
      <div class="columns" style=${{ gridTemplateColumns: `repeat(${shown.length > 3 ? 4 : 3}, 1fr)` }}>
        ${shown.map(node => html`<${NodeCard} key=${node.number} node=${node} styles=${styles}/>`)}
      </div>
      <div class="columns thirds">
        <${ShardCard}/><${CatalogCard}/><${BalanceCard} planned=${planned} headroom=${headroom}/>
      </div>`}
    ${compact && !outage.value && headroom && html`<p class="padded">${headroom}</p>`}
    ${view.value.quorum && commands.join && html`
      <p class="muted padded">Add a node: <code>${commands.join}</code></p>`}`
}
