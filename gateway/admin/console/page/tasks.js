// The Tasks screen: the progress of background tasks, and recent events.
import { html } from './html.js'
import { view, screenArgument } from './state.js'
import { CommandButton } from './command-line.js'
import { RebalanceLink, RebalancePreview } from './rebalance.js'
import { ProgressBar, ScreenHeader } from './components.js'
import { formatSeconds, formatTimeOrDate, plural } from './format.js'

const timeLeft = seconds => formatSeconds(Math.ceil(seconds)) + ' left'

function summarize(tasks) {
  if (!tasks.length) return 'No tasks are running.'
  const running = plural(tasks.length, 'task') + ' running', estimates = tasks.map(task => task.seconds_left)
  return Math.min(...estimates) < 0 ? running + '.' : `${running}, ${timeLeft(Math.max(...estimates))}.`
}

const Task = ({ task }) => html`
  <div class="task">
    <div><b>${task.name}</b><br/><span class="muted">${task.reason}</span></div>
    <div>
      <${ProgressBar} fraction=${task.fraction}/>
      <p><span>${task.progress}</span><b>${task.seconds_left >= 0 && timeLeft(task.seconds_left)}</b></p>
    </div>
  </div>`

export function Tasks() {
  if (screenArgument.value == 'rebalance') return html`<${RebalancePreview}/>`
  const { tasks, events, stop_advice: [advice] } = view.value
  return html`
    <${ScreenHeader} summary=${summarize(tasks)} hint=${tasks.length ? '' : advice}>
      <${RebalanceLink}/>
      <${CommandButton} command="BGSAVE">Save snapshot<//>
    <//>
    ${tasks.map(task => html`<${Task} key=${task.name + task.reason} task=${task}/>`)}
    <table class="spaced log">
      <thead><tr><th colspan="2"><b>Recent events</b></th></tr></thead>
      <tbody>
        ${events.map(event => html`
          <tr><td class="muted">${formatTimeOrDate(event.at)}</td><td class="wrap">${event.message}</td></tr>`)}
        ${!events.length && html`<tr><td class="muted" colspan="2">No events since this node started.</td></tr>`}
      </tbody>
    </table>`
}
