package users

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/shard/command/acl"
)

// maxResetLabels is how many used labels the cluster remembers.
const maxResetLabels = 256

// Reset implements --reset-access, which ends a lock-out. It is a step in the startup of a node and not a command, so
// that it is available only to those who can join the cluster, and works even if no client can connect.
//
// Each reset has a label, and the cluster ignores a label that it has seen before. A flag that is left in place
// therefore does not undo later changes.
type Reset struct {
	label    string // "" if no reset was requested
	settings *config.Store
	// These are the node's startup values.
	password, maxClients, clientMemory, outputLimits string
}

// NewReset returns the reset with the given label, which may be empty. It must be called before the node adopts the
// cluster's settings.
func NewReset(label string, settings *config.Store) *Reset {
	return &Reset{
		label: label, settings: settings, password: settings.Value("requirepass"),
		maxClients: settings.Value("maxclients"), clientMemory: settings.Value("maxmemory-clients"),
		outputLimits: settings.Value("client-output-buffer-limit"),
	}
}

// Pending reports whether the reset has yet to be applied to a cluster with these name-value pairs as its settings.
func (r *Reset) Pending(pairs []string) bool {
	for pair := range slices.Chunk(pairs, 2) {
		if pair[0] == config.AccessResets && slices.Contains(strings.Fields(pair[1]), r.label) {
			return false
		}
	}
	return r.label != ""
}

// Apply performs a pending reset on a node that has joined. It stores the label last, so that the next start repeats an
// interrupted reset.
func (r *Reset) Apply(store Store, log *slog.Logger) error {
	used := r.settings.Value(config.AccessResets)
	if !r.Pending([]string{config.AccessResets, used}) {
		if r.label != "" {
			log.Warn("--reset-access has no effect, because its label has been used; remove the flag, or choose a "+
				"new label to reset again", "label", r.label)
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	log.Warn("access reset: the default user gets all permissions and this node's password", "label", r.label)
	err := store.Change(ctx, func(d *acl.Draft) error {
		d.ResetDefault(r.password)
		return nil
	})
	if err == nil {
		labels := append(strings.Fields(used), r.label)
		used = strings.Join(labels[max(0, len(labels)-maxResetLabels):], " ")
		pairs := append(r.limits(log), "requirepass", r.password, config.AccessResets, used)
		err = store.Membership.Cluster().SetSettings(ctx, pairs...)
	}
	if err != nil {
		return fmt.Errorf("--reset-access did not finish (%w): start this node again with the same label", err)
	}
	return nil
}

// limits logs and returns, as name-value pairs, the changes to those limits that can keep every client out.
func (r *Reset) limits(log *slog.Logger) (pairs []string) {
	change := func(name, value string) {
		if previous := r.settings.Value(name); previous != value {
			log.Warn("access reset: restoring a client limit", "setting", name, "from", previous, "to", value)
			pairs = append(pairs, name, value)
		}
	}
	current, _ := strconv.Atoi(r.settings.Value("maxclients")) // The setting accepts only integers.
	if startup, _ := strconv.Atoi(r.maxClients); current < startup {
		change("maxclients", r.maxClients)
	}
	change("maxmemory-clients", r.clientMemory)
	const normalClassFields = 4 // The class of normal clients comes first.
	output := strings.Fields(r.settings.Value("client-output-buffer-limit"))
	copy(output[:normalClassFields], strings.Fields(r.outputLimits))
	change("client-output-buffer-limit", strings.Join(output, " "))
	return pairs
}
