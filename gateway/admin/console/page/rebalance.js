// A preview of the moves that a rebalance would make.
import { html } from './html.js'
import { view, outage } from './state.js'
import { CommandButton } from './command-line.js'
import { InlineBar, ScreenHeader } from './components.js'
import { formatBytes, formatCount, formatRate, plural } from './format.js'
import { sumOf } from './lists.js'

// describePlan says what a rebalance would do, such as 'move 2 shards and split 1 shard'.
export function describePlan(planned) {
  const splits = planned.filter(move => move.split_at).length, moves = planned.length - splits
  return [moves && `move ${plural(moves, 'shard')}`, splits && `split ${plural(splits, 'shard')}`]
    .filter(Boolean).join(' and ')
}

// transferredFraction estimates the fraction of a shard that a move or split transfers, from its number of slots.
const transferredFraction = ({ slots: [first, last] }, move) =>
  move.split_at ? (last + 1 - move.split_at) / (last + 1 - first) : 1

// shardsAfter returns the shards as they would be after the running and planned moves and splits.
const shardsAfter = (shards, planned) => shards.flatMap((shard, i) => {
  const move = planned.findLast(move => move.shard == i) || shard, moved = transferredFraction(shard, move)
  const part = (primary, fraction) => ({ primary, bytes: shard.bytes * fraction, rate: shard.rate * fraction })
  return move.split_at ? [part(shard.primary, 1 - moved), part(move.to, moved)] : part(move.to || shard.primary, 1)
})

export const RebalanceLink = () => html`
  <a class="button safe" href="#tasks/rebalance" data-command=${view.value.commands.preview}>Preview rebalance</a>`

// NodeChanges shows each node's share of the shards before and after the planned moves.
function NodeChanges() {
  const { nodes, shards, planned } = view.value, totalRate = sumOf(shards, 'rate') || 1
  const future = shardsAfter(shards, planned)
  const row = node => {
    const before = shards.filter(shard => shard.primary == node.number)
    const after = future.filter(shard => shard.primary == node.number)
    const change = measure => measure(before) == measure(after) ? measure(before) :
      html`<span class="muted">${measure(before)} →</span> <b>${measure(after)}</b>`
    return html`
      <tr key=${node.number}>
        <td>${node.name}</td>
        <td class="right">${change(list => list.length)}</td>
        <td class="right wide-only">${change(list => formatBytes(sumOf(list, 'bytes')))}</td>
        <td class="right">${change(list => formatRate(sumOf(list, 'rate')))}</td>
        <td class="wide-only"><${InlineBar} fraction=${sumOf(after, 'rate') / totalRate}/></td>
      </tr>`
  }
  return html`
    <table>
      <thead>
        <tr>
          <th><b>Node</b></th><th class="right">Shards</th><th class="right wide-only">Memory</th>
          <th class="right">Commands/s</th><th class="wide-only"></th>
        </tr>
      </thead>
      <tbody>${nodes.filter(node => !node.witness).map(row)}</tbody>
    </table>`
}

function PlannedMoves() {
  const { nodes, shards, planned } = view.value, nameOf = number => nodes.find(node => node.number == number)?.name
  const describe = ({ from, to, split_at, replicas }) => from == to && !split_at ?
    `Replicas → ${replicas.map(nameOf).join(', ') || 'none'}` :
    `${nameOf(from)} → ${nameOf(to)}${split_at ? ' (split)' : ''}`
  return html`
    <table>
      <thead><tr><th><b>Shard</b></th><th>Move</th><th class="right wide-only">Keys</th><th>Reason</th></tr></thead>
      <tbody>
        ${planned.map((move, i) => html`
          <tr key=${i}>
            <td>${move.shard}</td>
            <td>${describe(move)}</td>
            <td class="right wide-only">${formatCount(shards[move.shard].keys)}</td>
            <td class="wrap">${move.reason}</td>
          </tr>`)}
      </tbody>
    </table>`
}

export function RebalancePreview() {
  if (outage.value) return html`<${ScreenHeader} summary=${`The balance is unknown, because ${outage.value}.`}/>`
  const { shards, planned, hub } = view.value
  const bytesOf = move => shards[move.shard].bytes * transferredFraction(shards[move.shard], move)
  const bytes = planned.reduce((sum, move) => sum + bytesOf(move), 0)
  return html`
    ${planned.length ? html`
      <${ScreenHeader} summary=${`A rebalance would ${describePlan(planned)} (${formatBytes(bytes)}).`}
          hint="Shards stay available while they move. This happens automatically if the imbalance persists">
        <${CommandButton} command="TROUPE REBALANCE">Rebalance now<//>
      <//>` : hub ? html`
      <${ScreenHeader} summary="No shards will move, because the cluster is dense."
        hint="The Cluster screen says why"/>` : html`
      <${ScreenHeader} summary="The shards are balanced."
        hint="No move would significantly improve the balance of slots, memory or load"/>`}
    <div class="columns halves"><${NodeChanges}/>${planned.length > 0 && html`<${PlannedMoves}/>`}</div>`
}
