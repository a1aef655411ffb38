package console

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/admin/live"
)

// Limits of the Live screen.
const (
	tailInterval       = 250 * time.Millisecond // between two updates
	maxTailSeconds     = 15 * 60
	maxTailFilterBytes = 256
	maxTailFilterWords = 8
)

// tailCommands maps what a live view shows to the command that its user must be allowed to run.
var tailCommands = map[string]string{"commands": "monitor", "messages": "psubscribe"}

// tailRequest holds the parameters of /tail.
type tailRequest struct {
	show  string // a key of tailCommands
	words [][]byte
	limit time.Duration
}

// tailEvent is one line of the response to /tail.
type tailEvent struct {
	live.Update
	End string `json:"end,omitempty"` // why the view has ended; set only in the last event
}

func parseTailRequest(query url.Values) (tailRequest, error) {
	seconds, err := strconv.Atoi(query.Get("seconds"))
	filter := []byte(query.Get("filter"))
	req := tailRequest{query.Get("show"), bytes.Fields(filter), time.Duration(seconds) * time.Second}
	switch {
	case tailCommands[req.show] == "":
		return req, errors.New("show must be commands or messages")
	case err != nil || seconds < 1 || seconds > maxTailSeconds:
		return req, fmt.Errorf("seconds must be from 1 to %d", maxTailSeconds)
	case len(filter) > maxTailFilterBytes || len(req.words) > maxTailFilterWords:
		return req, fmt.Errorf("the filter can have at most %d words and %d bytes", maxTailFilterWords,
			maxTailFilterBytes)
	}
	return req, nil
}

// handleTail streams the cluster's commands or messages (?show=) that match ?filter= for ?seconds=, as one tailEvent
// per line. The first event is sent once the nodes have started to collect lines.
func (c *Console) handleTail(w http.ResponseWriter, r *http.Request) {
	req, err := parseTailRequest(r.URL.Query())
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	user, required := userOf(r), c.cfg.Table.ByFullName([]byte(tailCommands[req.show]))
	if !user.MayRun(required, nil) {
		http.Error(w, fmt.Sprintf("User %q may not run %s, which this view requires.", user.Name,
			strings.ToUpper(required.Name)), http.StatusForbidden)
		return
	}
	view := c.cfg.Live.NewView(user.Name, req.show == "messages", req.words)
	defer view.Close()
	update, err := view.Poll(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	// The view has no client connection, so CLIENT LIST does not reveal who is watching.
	c.cfg.Log.Info("live view started from the console", "show", req.show, "from", r.RemoteAddr, "user", user.Name)
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	rc, out := http.NewResponseController(w), json.NewEncoder(w)
	deadline := time.Now().Add(req.limit)
	for event := (tailEvent{Update: update}); ; {
		if rc.SetWriteDeadline(time.Now().Add(writeTimeout)) != nil || out.Encode(event) != nil || rc.Flush() != nil ||
			event.End != "" {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-time.After(tailInterval):
		}
		event.Update, err = view.Poll(r.Context())
		// Authenticate after each poll, so that no line reaches a user who has lost access.
		switch u := c.guard.authenticate(r); {
		case u == nil || u.Name != user.Name || !c.guard.mayView(u) || !u.MayRun(required, nil):
			event = tailEvent{End: "your user has lost access"}
		case err != nil:
			event.End = err.Error()
		case !time.Now().Before(deadline):
			event.End = "the time limit was reached"
		}
	}
}
