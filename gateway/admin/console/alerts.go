package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/gateway/admin/health"
)

// An alert is a health finding that persists. The catalog leader checks for alerts even when no console is open. It
// reports each alert to the log and to alert-webhook when the alert fires, when its cause changes and when it resolves.

const (
	// alertIntervalSeconds is the time between alert checks. The nodes are polled one second before each check.
	alertIntervalSeconds = 5
	// alertDelay is how long a warning must persist before it fires. Critical findings fire immediately.
	alertDelay     = 10 * time.Second
	webhookTimeout = 5 * time.Second
)

// alert is the JSON payload that is sent to the webhook.
type alert struct {
	Cluster string `json:"cluster"`
	State   string `json:"state"` // "firing" or "resolved"
	At      int64  `json:"at"`    // Unix milliseconds
	Text    string `json:"text"`  // the whole message, which chat services such as Slack and Mattermost display
	health.Finding
}

// alertState tracks pending and firing alerts. It is safe for concurrent use.
type alertState struct {
	mu     sync.Mutex
	since  map[string]time.Time // when each pending or firing alert was first seen, by finding name
	firing map[string]health.Finding
}

// idle reports whether no alert is pending or firing.
func (a *alertState) idle() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.since) == 0
}

// active returns the alerts that are firing and not silenced.
func (a *alertState) active() []health.Finding {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(a.firing)), func(f health.Finding) bool {
		return f.Level == health.Silenced
	})
}

// update compares the current findings with the previous ones, and returns the alerts that have fired or resolved. New
// alerts fire only if mayRaise is set. A firing alert fires again if it becomes critical or its reasons change.
func (a *alertState) update(found []health.Finding, now time.Time, mayRaise bool) (changes []alert) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.since == nil {
		a.since, a.firing = map[string]time.Time{}, map[string]health.Finding{}
	}
	present := map[string]bool{}
	for _, f := range found {
		if previous, firing := a.firing[f.Name]; firing {
			if f.Level == health.Critical && previous.Level != health.Critical ||
				!slices.Equal(f.Reasons, previous.Reasons) {
				changes = append(changes, alert{State: "firing", At: now.UnixMilli(), Finding: f})
			}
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
			changes = append(changes, alert{State: "firing", At: now.UnixMilli(), Finding: f})
		}
	}
	for name := range a.since {
		if present[name] {
			continue
		}
		delete(a.since, name)
		if f, firing := a.firing[name]; firing {
			delete(a.firing, name)
			changes = append(changes, alert{State: "resolved", At: now.UnixMilli(), Finding: f})
		}
	}
	return changes
}

// notifyAlerts logs the state changes and posts them to the webhook, if one is configured.
func notifyAlerts(changes []alert, cluster, webhook string, n network.Network, log *slog.Logger) {
	for _, a := range changes {
		a.Cluster = cluster
		if a.State == "resolved" {
			a.Text = cluster + ": resolved: " + a.Summary
			log.Warn("alert resolved", "alert", a.Name, "summary", a.Summary)
		} else {
			a.Text = cluster + ": " + a.Summary + " " + a.Advice()
			log.Warn("alert firing", "alert", a.Name, "severity", a.Level, "summary", a.Summary,
				"detail", strings.ReplaceAll(a.Advice(), "\n", " "))
		}
		if webhook != "" {
			go postWebhook(n, webhook, a, log)
		}
	}
}

func postWebhook(n network.Network, webhook string, a alert, log *slog.Logger) {
	text, err := json.Marshal(a)
	if err != nil {
		return // cannot happen: every field can be encoded
	}
	client := http.Client{Timeout: webhookTimeout, Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return n.Dial(ctx, addr) },
	}}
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
	// Omit the URL, because it often contains a secret.
	log.Warn("alert-webhook delivery failed", "error", errors.Unwrap(err), "status", status)
}
