// The Overview screen: findings, charts, running tasks and recent events.
import { html } from './html.js'
import { view, runCommand } from './state.js'
import { CommandButton, PrefillButton, runAndShow } from './command-line.js'
import { Charts } from './charts.js'
import { isResponsive } from './cluster.js'
import { EventRow, ProgressBar, Prose, StatusIcon, nodeURL, squareGrid } from './components.js'
import { capitalize, formatBytes, formatSeconds, formatTimeOrDate, shortNames } from './format.js'
import { sumOf } from './lists.js'

const MAX_DETAILED_NODES = 4 // In a larger cluster, each square of the shard map is a node.
const MAX_LINKED_NODES = 3
const PATTERN_ALERTS = ['key_pattern', 'hub_memory', 'hub_busy'] // Their key is only a prefix.
const LABEL_CHARACTER_PIXELS = 7.5

// fittedGrid draws a grid with the largest square size at which capacity squares fit into the width.
function fittedGrid(items, capacity, width, classOf) {
  let cell = 33
  while (cell > 3 && Math.floor(width / cell) * Math.floor(80 / cell) < capacity) cell--
  return squareGrid(items, Math.floor(width / cell), cell, item => [classOf(item), 1])
}

// ShardMap is the banner's miniature of all shards, grouped by primary.
export function ShardMap() {
  const { nodes, shards } = view.value
  const meanRate = sumOf(shards, 'rate') / shards.length, mostShards = Math.max(...nodes.map(node => node.shards))
  const shardClass = shard => {
    if (!shard.up) return 'unavailable'
    return shard.rate > 8 * meanRate && meanRate > 50 ? 'load-4' : 'load-1'
  }
  const width = 345 / Math.max(nodes.length, 3)
  const labels = shortNames(nodes.map(node => node.name), Math.floor((width - 6) / LABEL_CHARACTER_PIXELS))
  const nodeShards = (node, i) => html`
    <svg x=${i * width} width=${width - 6}>
      ${fittedGrid(shards.filter(shard => shard.primary == node.number), mostShards, width - 14, shardClass)}
      <title>${node.name}</title>
      <text y="96">${labels[i]}</text>
      ${node.state != 'up' && html`<text y="109" class="node-state">${node.state}</text>`}
    </svg>`
  return html`
    <a class="shard-map" href="#cluster" aria-label="All shards, by node">
      <svg viewBox="0 0 340 112">
        ${nodes.length <= MAX_DETAILED_NODES ? nodes.map(nodeShards) : html`
          ${fittedGrid(nodes, nodes.length, 340, node => isResponsive(node) ? 'load-1' : 'unavailable')}
          <text y="96">${nodes.filter(isResponsive).length} of ${nodes.length} nodes are up</text>`}
      </svg>
    </a>`
}

// silenceAlert silences an alert on all nodes, and preserves the unexpired silences of other alerts.
async function silenceAlert(name, seconds) {
  const now = Math.floor(view.value.at / 1000), reply = await runCommand(['CONFIG', 'GET', 'alert-silence'])
  const others = (reply.failed ? '' : reply.value[1]).split(' ').filter(entry => {
    const [alert, until] = entry.split(':')
    return alert != name && until > now
  })
  runAndShow(`CONFIG SET alert-silence "${[...others, `${name}:${now + seconds}`].join(' ')}"`)
}

export function FindingActions({ finding }) {
  const { name, level, actions = [], nodes = [], key, runbook_url: runbook } = finding, silenced = level == 'silenced'
  // Looking at the nodes is always safe, so it comes before the actions, some of which lose data.
  return html`
    <div class="actions">
      ${nodes.slice(0, MAX_LINKED_NODES).map(node => html`
        <a class="button safe" href=${nodeURL(node)}>Inspect ${node}</a>`)}
      ${runbook && html`<a class="button safe" href=${runbook} target="_blank" rel="noreferrer">Runbook</a>`}
      ${actions.map(({ label, redis }) => html`<${CommandButton} command=${redis}>${label}<//><code>${redis}</code>`)}
      ${key && !PATTERN_ALERTS.includes(name) && html`
        <a class="button safe" href=${'#keys/' + encodeURIComponent(key)}>Open key</a>`}
      ${(level == 'warn' || silenced) && html`
        <button data-command=${`CONFIG SET alert-silence ${name}:UNIX-TIME`}
            onClick=${() => silenceAlert(name, silenced ? 0 : 3600)}>
          <u>${silenced ? 'Unsilence' : 'Silence for 1 h'}</u>
        </button>`}
    </div>`
}

const Finding = ({ finding }) => html`
  <div class="finding">
    <span class=${{ critical: 'text-critical', warn: 'text-warn' }[finding.level] || 'muted'}>
      <${StatusIcon} level=${finding.level == 'critical' ? 'critical' : 'warn'}/>
    </span>
    <div><b>${finding.summary}</b><br/><span class="muted"><${Prose} text=${finding.detail}/></span></div>
    <${FindingActions} finding=${finding}/>
  </div>`

const TaskSummary = ({ task }) => html`
  <div class="task-summary">
    ${task.name}
    <${ProgressBar} fraction=${task.fraction}/>
    <span class="muted">
      ${task.progress}${task.seconds_left >= 0 && `, ${formatSeconds(Math.ceil(task.seconds_left))} left`}
    </span>
  </div>`

function BackupSummary({ backup }) {
  if (view.value.backup_unknown) return html`<p class="muted">The state of backups is unknown.</p>`
  if (!backup) return html`<p class="muted">Backups are off. Set <code>backup-url</code> to turn them on.</p>`
  if (view.value.standby) return html`<p class="muted">Backups begin when this standby is promoted.</p>`
  const { url, state, reason, point, age_ms, usage } = backup
  return html`
    <p class="backup-summary">
      <b class=${['starting', 'running'].includes(state) ? '' : 'text-warn'}>${capitalize(state)}.</b>
      ${point ? ` The newest restore point is ${formatSeconds(age_ms / 1000)} old.` : ' There is no restore point yet.'}
      ${usage && ` The archive holds ${formatBytes(usage.bytes)}.`}
      <br/><span class="muted">${url}${reason && ': ' + reason}</span>
    </p>`
}

const Step = ({ title, hint, children }) => html`
  <div><div><b>${title}</b><br/><span class="muted">${hint}</span></div>${children}</div>`

// GettingStarted replaces the charts while a single node is still empty.
function GettingStarted() {
  const { connect, join, bench } = view.value.commands
  const step = (title, hint, command) => command && html`
    <${Step} title=${title} hint=${hint}><code>${command}</code><//>`
  return html`
    <div class="getting-started">
      ${step('Connect', 'Use any Redis client.', connect)}
      ${step('Add a node', 'It serves some of the shards and replicates the others.', join)}
      ${step('Run a benchmark', 'Compare Troupe with redis-server, if it is installed.', bench)}
      <${Step} title="Migrate" hint="Copy the data from a running Redis server.">
        <span><${PrefillButton} command="TROUPE IMPORT START redis://">Import from Redis…<//></span>
      <//>
      <p class="muted">Charts appear here once the first key is written.</p>
    </div>`
}

export function Overview() {
  const { findings, tasks, events, backup, placement } = view.value
  const flushed = events.some(event => event.label?.startsWith('FLUSH')) // The node is then empty, but not new.
  if (findings[0].level == 'unused' && !flushed) return html`<${GettingStarted}/>`
  return html`
    <div class="overview">
      <div class="findings">
        ${findings.slice(1).map(finding => html`<${Finding} key=${finding.name} finding=${finding}/>`)}
      </div>
      <${Charts}/>
      <div class="sidebar">
        <h3>Tasks</h3>
        ${tasks.map(task => html`<${TaskSummary} key=${task.name} task=${task}/>`)}
        ${!tasks.length && html`<p class="muted">No tasks are running.</p>`}
        <h3><a href="#backups">Backups</a></h3>
        <${BackupSummary} backup=${backup}/>
        ${placement?.detail && html`<h3><a href="#cluster">Placement</a></h3><p class="muted">${placement.summary}</p>`}
        <h3>Recent events</h3>
        ${events.map(event => html`<${EventRow} time=${formatTimeOrDate(event.at)} message=${event.message}/>`)}
        ${!events.length && html`<p class="muted">No events.</p>`}
      </div>
    </div>`
}
