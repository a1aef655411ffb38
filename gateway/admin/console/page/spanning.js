// The commands whose keys span nodes, with the key patterns that would keep those keys together.
import { useSignal } from '@preact/signals'
import { html } from './html.js'
import { getJSON, view } from './state.js'
import { PrefillButton } from './command-line.js'
import { InlineBar, usePolling } from './components.js'
import { formatPercent, formatRate, plural } from './format.js'
import { sumOf } from './lists.js'

const MAX_ROWS = 12

// OBSTACLES explains each value of stats.Obstacle.
const OBSTACLES = {
  hash_tags: 'No pattern would help, because hash tags take precedence. Give the keys the same tag.',
  unrelated: 'No pattern would help, because the keys share no prefix that ends in a colon.',
  too_broad: 'No pattern would help, because it would put all keys of this kind on one shard.',
  syntax: 'No pattern would help, because a pattern cannot express this prefix. Use a {hash tag}.',
  shadowed: 'No pattern would help, because a longer pattern separates these keys.',
  not_listed: 'There are too many different calls to list them all.',
}

const formatCalls = rate => rate < 1 ? '< 1' : formatRate(rate)
const commandName = ({ command }) => command == 'exec' ? 'MULTI … EXEC' : command.toUpperCase() || '(others)'
const keysOf = ({ pattern, prefixes }) => pattern ? pattern + '*' : prefixes.replaceAll(' ', ', ')

const Remedy = ({ group: { pattern, obstacle } }) => pattern ? html`
  <code>${pattern}</code>
  <${PrefillButton} command=${'TROUPE KEY-PATTERN ADD ' + pattern}>Add pattern…<//>` : html`
  <span class="muted">${OBSTACLES[obstacle]}</span>`

const Groups = ({ groups, total }) => html`
  <table>
    <thead>
      <tr>
        <th>Keys</th><th>Command</th><th class="right">Calls/s</th><th>Share</th>
        <th>Key pattern that would keep them together</th>
      </tr>
    </thead>
    <tbody>
      ${groups.slice(0, MAX_ROWS).map(group => html`
        <tr key=${[group.prefixes, group.command, group.pattern, group.obstacle].join('\n')}>
          <td class="mono wrap">${keysOf(group)}</td>
          <td class="mono">${commandName(group)}</td>
          <td class="right">${formatCalls(group.rate)}</td>
          <td>
            <span class="wide-only"><${InlineBar} fraction=${group.rate / total}/></span>
            ${formatPercent(group.rate / total)}
          </td>
          <td class="wrap"><${Remedy} group=${group}/></td>
        </tr>`)}
    </tbody>
  </table>`

function Report({ groups, restricted, partial }) {
  const total = sumOf(groups, 'rate')
  const cost = view.value.hub ? 'will cost more if the cluster spreads, because their keys are on several shards' :
    'cost more, because their keys are on several nodes'
  return html`
    <p class="muted">
      ${groups.length ? `These calls ${cost}. Rates are averages of the last minute, estimated from a sample, and ` +
        'shares are of all such calls.' : 'No call in the last minute’s sample had keys on several nodes.'}
      ${restricted && ' Only prefixes that you may read are included.'}
      ${partial && html`<span class="text-warn"> A node did not respond, so its calls are missing.</span>`}
    </p>
    ${groups.length > 0 && html`<${Groups} groups=${groups} total=${total}/>`}
    ${groups.length > MAX_ROWS && html`
      <p class="muted">Not shown: ${plural(groups.length - MAX_ROWS, 'row')} with fewer calls.</p>`}
    ${groups.some(group => group.pattern) && html`
      <p class="muted">
        A pattern limits each group of keys to one shard and one core. If its keys exist, stop their clients and
        run <code>troupe cluster key-pattern add PATTERN --rename-keys</code>.
      </p>`}`
}

export function SpanningCommands() {
  const report = useSignal(null), failure = useSignal('')
  usePolling(2, async () => {
    try {
      report.value = await getJSON('/spanning')
      failure.value = ''
    } catch (error) {
      failure.value = error.message
    }
  })
  return html`
    <section id="spanning" class="spaced">
      <h3>Commands that span ${view.value.hub ? 'shards' : 'nodes'}</h3>
      ${failure.value && html`<p class="text-warn">This list could not be updated: ${failure.value}</p>`}
      ${report.value && html`<${Report} ...${report.value}/>`}
    </section>`
}
