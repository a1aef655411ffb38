package console

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/admin/health"
)

// Alerts are findings that last. The node that leads the catalog looks for them, also while nobody watches, and tells the
// log and whoever `alert-webhook` names: once when one begins, and once when it has ended.

const (
	// alertEvery is how many seconds pass between looks. The nodes are asked a second before.
	alertIntervalSeconds = 5
	// lasting is for how long something must be so that it is no passing moment. What clients are not answered for counts at once.
	alertDelay     = 10 * time.Second
	webhookTimeout = 5 * time.Second
)

// alert is what a webhook gets, as JSON.
type alert struct {
	Cluster string `json:"cluster"`
	State   string `json:"state"` // begins, ended
	At      int64  `json:"at"`    // Unix milliseconds
	Text    string `json:"text"`  // all in one line, which is what chats such as Slack and Mattermost show
	health.Finding
}

// alerts remembers what was found.
type alertState struct {
	mu     sync.Mutex
	since  map[string]time.Time
	firing map[string]health.Finding
}

// idle tells whether nothing was found at the last look.
func (a *alertState) idle() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.since) == 0
}

// raised returns the alerts that have begun, have not ended, and are not silenced.
func (a *alertState) active() []health.Finding {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(a.firing)), func(f health.Finding) bool { return f.Level == health.Silenced })
}

// see compares what is found with what was, and returns the news. Without raises no alert begins.
func (a *alertState) update(found []health.Finding, now time.Time, mayRaise bool) (changes []alert) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.since == nil {
		a.since, a.firing = map[string]time.Time{}, map[string]health.Finding{}
	}
	present := map[string]bool{}
	for _, f := range found {
		if _, firing := a.firing[f.Name]; firing {
			a.firing[f.Name], present[f.Name] = f, true
			continue
		}
		if !mayRaise || f.Level != health.Warn && f.Level != health.Critical {
			continue
		}
		present[f.Name] = true
		if a.since[f.Name].IsZero() {
			a.since[f.Name] = now
		}
		if f.Level == health.Critical || now.Sub(a.since[f.Name]) >= alertDelay {
			a.firing[f.Name] = f
			changes = append(changes, alert{State: "begins", At: now.UnixMilli(), Finding: f})
		}
	}
	for name := range a.since {
		if present[name] {
			continue
		}
		delete(a.since, name)
		if f, firing := a.firing[name]; firing {
			delete(a.firing, name)
			changes = append(changes, alert{State: "ended", At: now.UnixMilli(), Finding: f})
		}
	}
	return changes
}

// tell writes news to the log and sends it to a webhook, if there is one.
func notifyAlerts(changes []alert, cluster, webhook string, log *slog.Logger) {
	for _, n := range changes {
		if n.Cluster = cluster; n.State == "ended" {
			n.Text = cluster + ": this is over: " + n.Summary
			log.Warn("this is over: "+n.Summary, "alert", n.Name)
		} else {
			n.Text = cluster + ": " + n.Summary + " " + n.Detail
			if n.Command != "" {
				n.Text += " " + n.ActionLabel + ": `" + n.Command + "`"
			}
			log.Warn(n.Summary, "alert", n.Name, "why", n.Detail, "cure", n.Command)
		}
		if webhook != "" {
			go postWebhook(webhook, n, log)
		}
	}
}

func postWebhook(webhook string, n alert, log *slog.Logger) {
	text, err := json.Marshal(n)
	if err != nil {
		return // there is nothing in it that JSON has no form for
	}
	client := http.Client{Timeout: webhookTimeout}
	r, err := client.Post(webhook, "application/json", bytes.NewReader(text))
	if err == nil {
		r.Body.Close()
		if r.StatusCode < 300 {
			return
		}
	}
	status := 0
	if r != nil {
		status = r.StatusCode
	}
	// The address is left out, as it often has a secret in it.
	log.Warn("alert-webhook did not take an alert", "error", errors.Unwrap(err), "status", status)
}
