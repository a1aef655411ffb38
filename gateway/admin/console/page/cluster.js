// Cluster: where is what, and may this node be switched off?
import { signal } from '@preact/signals'
import { html } from './html.js'
import { view, detail } from './state.js'
import { Do, Draft } from './cli.js'
import { ToPreview } from './rebalance.js'
import { Lead, Bar, squares, level, si, bytes, exact, age, plural } from './parts.js'

const CELL = 27
const MANY = 8 // nodes, beyond which each is only a small field
const chosen = signal(0) // the shard that is pointed at

const Legend = () => html`<span>Size is memory, colour is load: idle${[0, 1, 2, 3, 4].map(i => html`<span class="lg" style=${{ background: `var(--d${i})` }}></span>`)} busy</span>`

/* shardField draws shards: pointing at one chooses it, and rings its copies. */
function ShardField({ list, kind, most, mean }) {
  const { shards } = view.value, columns = shards.length > 64 ? 16 : 8
  const over = e => {
    const r = e.currentTarget.getBoundingClientRect(), cell = r.width / columns
    const i = list[Math.floor((e.clientY - r.top) / cell) * columns + Math.floor((e.clientX - r.left) / cell)]
    if (i !== undefined) chosen.value = i
  }
  return html`<svg class="shards" viewBox=${`0 0 ${CELL * columns} ${CELL * Math.max(1, Math.ceil(list.length / columns))}`} onPointerMove=${over}>${
    squares(list, columns, CELL, i => [kind(shards[i], mean), Math.sqrt(shards[i].bytes / (most || 1))], list.indexOf(chosen.value))}</svg>`
}

const served = (s, mean) => !s.up ? 'w' : s.to ? 'v' : 'l' + level(s.work, mean)

function NodeColumn({ n, most, mean }) {
  const v = view.value, gone = n.state == 'down' || n.state == 'unreachable', old = n.age > 4000, s = n.second
  const own = v.shards.map((_, i) => i).filter(i => v.shards[i].owner == n.number)
  const copied = v.nodes.filter(o => o.copied_by.includes(n.number)), filling = v.nodes.filter(o => o.filled_at.includes(n.number))
  const copies = v.shards.map((_, i) => i).filter(i => copied.some(o => o.number == v.shards[i].owner))
  const about = gone ? `silent${n.age >= 0 ? ' for ' + age(n.age / 1000) + ', figures from then' : ''}` : old ? `figures are ${age(n.age / 1000)} old` :
    [n.zone && 'zone ' + n.zone, n.witness && 'a witness: it votes, and keeps no keys', n.leads && 'leads the catalog', n.state == 'leaving' && (own.length ? 'hands its shards over' : 'has handed its shards over')].filter(x => x).join(', ')
  return html`<div class=${'nd' + (gone || old ? ' off' : '')} id=${'node-' + n.number}><h3>${n.name}<span class=${gone ? 'bt' : 'q'}>${about}</span></h3>
    <div class="kv"><span class="q">CPU</span><b>${Math.round(100 * s.cpu / (n.processors || 1))} %</b><${Bar} part=${s.cpu / (n.processors || 1)}/>
    <span class="q">Memory</span><span><b>${bytes(s.memory)}</b> of ${bytes(n.limit)}</span><${Bar} part=${s.memory / (n.limit || 1)}/>
    <span class="q">Load</span><span><b>${si(s.commands)}</b>/s</span><span class="r">${gone ? html`<${Do} command=${'TROUPE REMOVE ' + n.name}>Forget<//>` :
      v.nodes.length > 1 && n.state == 'up' && html`<${Do} command=${'TROUPE DRAIN ' + n.name}>Drain<//>`}</span></div>
    <h4>${plural(own.length, 'shard')} ${gone && own.length ? 'not served' : 'served'}</h4><${ShardField} list=${own} kind=${served} most=${most} mean=${mean}/>
    ${v.copies > 1 && !gone && !n.witness && html`<h4>${copies.length ? `Copies of ${plural(copies.length, 'shard')}` : 'No copies'}${filling.length ? html`, <b class="wt">${filling.map(o => o.name).join(', ')} being copied</b>` : ''}</h4>
      <${ShardField} list=${copies} kind=${() => 'h'} most=${most} mean=${mean}/>`}</div>`
}

function Chosen() {
  const { shards, nodes } = view.value, i = chosen.value, s = shards[i], owner = nodes.find(n => n.number == s.owner)
  const held = owner?.copied_by.map(c => nodes.find(n => n.number == c)?.name).join(', ')
  const slots = 16384 / shards.length
  return html`<div class="nd lo"><h3>Shard ${i}<span class="q">slots ${Math.ceil(i * slots)} to ${Math.ceil((i + 1) * slots) - 1}</span></h3>
    <p>${s.up ? 'Served by ' + owner?.name : 'Not served: ' + (owner?.name || 'its node') + ' does not answer'}${held ? ', copied on ' + held : ', held once'}</p>
    <p class="q">${exact(s.keys)} keys, ${bytes(s.bytes)}, ${si(s.work)}/s</p>${nodes.length > 1 && s.up && html`<div class="do"><${Draft} command=${`TROUPE MOVE ${i} `}>Move it<//></div>`}</div>`
}

function Catalog() {
  const { nodes } = view.value, voters = nodes.filter(n => n.votes), up = voters.filter(n => n.state == 'up' || n.state == 'leaving')
  const spare = up.length - Math.floor(voters.length / 2) - 1
  return html`<div class="nd lo"><h3>Catalog</h3><p>${nodes.find(n => n.leads)?.name || 'Nobody'} leads, ${up.length} of ${voters.length} vote</p>
    <p class="q">${spare > 0 ? `${spare == 1 ? 'Any one of them' : 'Any ' + spare + ' of them'} may fail` : 'None of them may fail'}</p></div>`
}

export function Cluster() {
  const v = view.value, most = Math.max(...v.shards.map(s => s.bytes)), mean = v.shards.reduce((sum, s) => sum + s.work, 0) / v.shards.length
  const [say, why] = v.stop
  const wanted = v.nodes.filter(n => !detail.value || n.name.includes(detail.value)), shown = wanted.length ? wanted : v.nodes
  const by = n => v.shards.filter(s => s.owner == n.number)
  return html`<${Lead} say=${say} why=${shown.length > MANY ? 'Busiest first' : why}><${Legend}/><//>
    ${shown.length > MANY ? html`<div class="mini">${[...shown].sort((a, b) => (a.state == 'up') - (b.state == 'up') || b.second.cpu - a.second.cpu).map(n => html`<a key=${n.number} href=${'#cluster/' + n.name}><p><b>${n.name}</b>
        <span class=${n.state == 'up' ? 'q' : 'bt'}>${n.state == 'up' ? Math.round(100 * n.second.cpu / (n.processors || 1)) + ' %' : n.state}</span></p>
        <svg viewBox="0 0 152 38">${squares(by(n).slice(0, 16), 8, 19, s => [served(s, mean), Math.sqrt(s.bytes / (most || 1))])}</svg></a>`)}</div>` :
      html`<div class="two" style=${{ gridTemplateColumns: `repeat(${Math.max(Math.min(shown.length, 4), 3)},1fr)` }}>${shown.map(n => html`<${NodeColumn} key=${n.number} n=${n} most=${most} mean=${mean}/>`)}</div>
      <div class="two lower"><${Chosen}/><${Catalog}/><div class="nd lo"><h3>Shards</h3><p>${v.planned.length ? `${v.planned.length} would be better elsewhere` : 'They are spread evenly'}</p><p class="q">They move by themselves, while they serve</p><div class="do"><${ToPreview}/></div></div></div>`}
    ${v.commands.join && html`<p class="q pad">Add a node: <code>${v.commands.join}</code></p>`}`
}
