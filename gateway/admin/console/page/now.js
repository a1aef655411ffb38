// Now: is it well, and what is asked of me?
import { html } from './html.js'
import { view, go, run } from './state.js'
import { Do, Draft, say } from './cli.js'
import { Strips } from './strips.js'
import { Glyph, Bar, squares, age, when } from './parts.js'

const FEW = 4 // nodes of which each shard is shown; beyond, a square is a node

/* Field is all shards by their nodes: even when all is well. */
export function Field() {
  const { nodes, shards } = view.value
  const mean = shards.reduce((sum, s) => sum + s.work, 0) / shards.length
  const kind = s => s.up ? s.work > 8 * mean && mean > 50 ? 'l4' : 'l1' : 'w'
  const wide = 345 / Math.max(nodes.length, 3)
  return html`<a class="map" href="#cluster" aria-label="All shards, by node" onClick=${() => go('cluster')}><svg viewBox="0 0 340 100">${
    nodes.length > FEW ? html`${fitted(nodes, nodes.length, 340, n => answers(n) ? 'l1' : 'w')}<text y="96">${nodes.filter(answers).length} of ${nodes.length} nodes answer</text>` :
      nodes.map((n, i) => html`<svg x=${i * wide} width=${wide - 6}>${fitted(shards.filter(s => s.owner == n.number), Math.max(...nodes.map(n => n.shards)), wide - 14, kind)}
        <text y="96">${n.name}${n.state == 'up' ? '' : answers(n) ? ' leaving' : ' silent'}</text></svg>`)}</svg></a>`
}
const answers = n => n.state == 'up' || n.state == 'leaving'

/* fitted draws squares as large as a width allows for so many. */
function fitted(list, many, width, kind) {
  let cell = 33
  while (cell > 3 && Math.floor(width / cell) * Math.floor(80 / cell) < many) cell--
  return squares(list, Math.floor(width / cell), cell, item => [kind(item), 1])
}

/* silence keeps an alert quiet for so many seconds, on all nodes. Others that are silenced stay so. */
async function silence(name, seconds) {
  const now = Math.floor(view.value.at / 1000), r = await run(['CONFIG', 'GET', 'alert-silence'])
  const others = (r.failed ? '' : r.value[1]).split(' ').filter(word => word.split(':')[0] != name && word.split(':')[1] > now)
  say(`CONFIG SET alert-silence "${[...others, name + ':' + (now + seconds)].join(' ')}"`)
}

/* Cure is what can be done about a finding. */
export const Cure = ({ f }) => html`<div class="do">${f.cure && html`<${Do} command=${f.cure}>${f.does}<//><code>${f.cure}</code>`}
  ${f.key && html`<a class="btn safe" href=${'#keys/' + encodeURIComponent(f.key)}>Open the key</a>`}
  ${(f.level == 'warn' || f.level == 'silenced') && html`<button data-c=${`CONFIG SET alert-silence ${f.name}:UNIX-TIME`}
    onClick=${() => silence(f.name, f.level == 'warn' ? 3600 : 0)}><u>${f.level == 'warn' ? 'Silence for 1 h' : 'End the silence'}</u></button>`}</div>`

const Problem = ({ f }) => html`<div class="row"><span class=${{ bad: 'bt', warn: 'wt' }[f.level] || 'q'}><${Glyph} level=${f.level == 'bad' ? 'bad' : 'warn'}/></span>
  <div><b>${f.say}</b><br/><span class="q">${f.why}</span></div><${Cure} f=${f}/></div>`

const Job = ({ w }) => html`<div class="job">${w.what}<${Bar} part=${w.part}/><span class="q">${w.says}${w.left >= 0 && `, ${age(Math.ceil(w.left))} left`}</span></div>`

/* First are the first steps of an empty node. */
function First() {
  const { connect, join, bench } = view.value.commands
  const steps = [['Connect', 'Any Redis client, unchanged.', connect],
    ['Add a node', 'It gets its share of the keys, and copies of the rest.', join],
    ['Measure it', 'Beside a redis-server, if there is one.', bench]].filter(step => step[2])
  return html`<div class="first">${steps.map(([what, why, command]) => html`<div><div><b>${what}</b><br/><span class="q">${why}</span></div><code>${command}</code></div>`)}
    <div><div><b>Move in</b><br/><span class="q">From a Redis that keeps running.</span></div><span><${Draft} command="TROUPE IMPORT START redis://">Import from a Redis<//></span></div>
    <p class="q">Figures appear here with the first key.</p></div>`
}

export function Now() {
  const { findings, work, events } = view.value
  if (findings[0].level == 'open') return html`<${First}/>`
  return html`<div class="now"><div class="rows">${findings.slice(1).map(f => html`<${Problem} key=${f.name} f=${f}/>`)}</div>
    <${Strips}/>
    <div class="side"><h3>Running</h3>${work.length ? work.map(w => html`<${Job} key=${w.what} w=${w}/>`) : html`<p class="q">Nothing.</p>`}
    <h3>Lately</h3>${events.length ? events.map(e => html`<div class="ev"><span class="q">${when(e.at)}</span><span>${e.say}</span></div>`) : html`<p class="q">Nothing since this node started.</p>`}</div></div>`
}
