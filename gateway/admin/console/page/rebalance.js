// What a rebalance would move, before anybody asks for it.
import { html } from './html.js'
import { view } from './state.js'
import { Do } from './cli.js'
import { Lead, Share, si, bytes, exact, plural } from './parts.js'

export const ToPreview = () => html`<a class="btn safe" href="#work/rebalance" data-c=${view.value.commands.preview}>Preview a rebalance</a>`

const sum = (list, of) => list.reduce((all, s) => all + s[of], 0)
const change = (from, to) => from == to ? from : html`<span class="q">${from} →</span> <b>${to}</b>`

export function Preview() {
  const { nodes, shards, planned } = view.value, name = number => nodes.find(n => n.number == number)?.name
  const goes = new Map(planned.map(m => [m.shard, m.to])), moved = planned.map(m => shards[m.shard]), all = sum(shards, 'work') || 1
  const row = n => {
    const now = shards.filter(s => s.owner == n.number), then = shards.filter((s, i) => (goes.get(i) || s.to || s.owner) == n.number)
    return html`<tr key=${n.number}><td>${n.name}</td><td class="r">${change(now.length, then.length)}</td><td class="r x">${change(bytes(sum(now, 'bytes')), bytes(sum(then, 'bytes')))}</td>
      <td class="r">${change(si(sum(now, 'work')), si(sum(then, 'work')))}</td><td class="x"><${Share} part=${sum(then, 'work') / all}/></td></tr>`
  }
  return html`${planned.length ? html`<${Lead} say=${`A rebalance moves ${plural(planned.length, 'shard')}, ${bytes(sum(moved, 'bytes'))}.`}
      why="They are served meanwhile. If things stay as they are, this happens by itself"><${Do} command="TROUPE REBALANCE">Rebalance now<//><//>` :
    html`<${Lead} say="No shard has to move." why="Numbers, memory and commands are about as even as moves can make them"/>`}
    <div class="two halves"><table><thead><tr><th><b>Node</b></th><th class="r">Shards</th><th class="r x">Memory</th><th class="r">Commands a second</th><th class="x"></th></tr></thead>
      <tbody>${nodes.filter(n => !n.witness).map(row)}</tbody></table>
    ${planned.length > 0 && html`<table><thead><tr><th><b>Shard</b></th><th>Way</th><th class="r x">Keys</th><th>Why</th></tr></thead><tbody>${planned.map(m => html`<tr key=${m.shard}>
      <td>${m.shard}</td><td>${name(m.from)} → ${name(m.to)}</td><td class="r x">${exact(shards[m.shard].keys)}</td><td class="wrap">${m.why}</td></tr>`)}</tbody></table>`}</div>`
}
