// The page of one node: its details, its charts and its log.
import { signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import { html } from './html.js'
import { view, screenArgument, chartedNode, getJSON } from './state.js'
import { Charts } from './charts.js'
import { NodeActions, describeShare, isResponsive, namesOf } from './cluster.js'
import { Details, EventRow, ScreenHeader, usePolling } from './components.js'
import { formatBytes, formatDateTime, formatPercent, formatSeconds, formatTimeOrDate, plural } from './format.js'

const MAX_LOG_LINES = 12
const CERTIFICATE_WARNING_SECONDS = 14 * 86400

const log = signal([])

// A user who may not read the log gets the page without it.
const refreshLog = async () => { log.value = await getJSON('/log').catch(() => []) }

function describeCertificate({ cert_expiry: expiry }, now) {
  if (!expiry) return 'none; the node does not use TLS'
  const seconds = (expiry - now) / 1000
  const text = seconds > 0 ? `expires in ${formatSeconds(seconds)}, ` : 'expired '
  return html`
    <span class=${seconds < CERTIFICATE_WARNING_SECONDS ? 'text-warn' : ''}>${text}${formatDateTime(expiry)}</span>`
}

function describeDisk(node) {
  if (node.disk_available) return `${formatBytes(node.disk_available)} free, ${formatPercent(node.disk_usage)} used`
  return node.on_disk ? 'not measured yet' : 'none; the data is in memory only'
}

// describeReplicas names the nodes that replicate a node's shards, and says how many of them each holds.
function describeReplicas(node) {
  const replicas = view.value.shards.filter(shard => shard.primary == node.number).flatMap(shard => shard.in_sync)
  const describe = number => `${namesOf([number])} (${plural(replicas.filter(n => n == number).length, 'shard')})`
  return [...new Set(replicas)].map(describe).join(', ')
}

function detailsOf(node) {
  const { at } = view.value
  const roles = [node.is_leader && 'catalog leader', node.is_voter && 'voter', node.witness && 'witness']
  const known = [
    ['Address', node.address],
    ['Zone', node.zone],
    ['Roles', roles.filter(Boolean).join(', ')],
    ['Share', describeShare(node)],
    ['Primary for', plural(node.shards, 'shard')],
    ['Replicated to', node.shards > 0 && (describeReplicas(node) || 'no other node')],
  ]
  if (node.age < 0) return known
  return [
    ...known,
    ['Version', node.version],
    ['Uptime', isResponsive(node) && formatSeconds((at - node.started) / 1000)],
    ['Processors', node.processors],
    ['Disk', describeDisk(node)],
    ['Certificate', describeCertificate(node, at)],
  ]
}

// adviceFor names the safe way to bring a node back, because its only button removes it.
function adviceFor(node) {
  if (isResponsive(node)) return ''
  return node.on_disk ? 'Start it again with the same flags. It then recovers its data from its disk' :
    'If it is running, check its machine and the network. Otherwise start it again with the same flags'
}

function NodePage({ node }) {
  usePolling(5, refreshLog)
  useEffect(() => { chartedNode.value = node.number }, [node.number])
  const lines = log.value.filter(line => line.node == node.name).slice(0, MAX_LOG_LINES)
  return html`
    <${ScreenHeader} summary=${`${node.name} is ${node.state}.`} hint=${adviceFor(node)}>
      <${NodeActions} node=${node}/>
    <//>
    <div class="overview node-page">
      <${Charts} fixedNode/>
      <div class="sidebar">
        <h3>Details</h3>
        <${Details} rows=${detailsOf(node)}/>
        ${lines.length > 0 && html`<h3>Recent log</h3>`}
        ${lines.map(line => html`<${EventRow} time=${formatTimeOrDate(line.at)} message=${line.message}/>`)}
      </div>
    </div>`
}

export function Node() {
  const node = view.value.nodes.find(node => node.name == screenArgument.value)
  if (node) return html`<${NodePage} node=${node}/>`
  return html`<${ScreenHeader} summary=${`The cluster has no node named ${screenArgument.value}.`}/>`
}
