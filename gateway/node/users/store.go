package users

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
)

// Store reads and changes the ACL users of a node. It has no state of its own, and is safe for concurrent use.
type Store struct {
	Table      *command.Table
	Admission  *admission.Controller // holds the users that the node enforces
	Membership *control.Membership
	Settings   *config.Store
}

func (s Store) current() *acl.Users { return s.Admission.Limits().Users }

// Draft returns the ACL users that the node currently enforces, and an editable draft of them.
func (s Store) Draft() (*acl.Users, *acl.Draft) {
	l := s.Admission.Limits()
	return l.Users, l.Users.Draft(acl.RuleContext{Table: s.Table, AllChannels: l.AllChannels})
}

// prepare returns the ACL users that the node enforces, and the result of applying edit to them.
func (s Store) prepare(edit func(*acl.Draft) error) (before *acl.Users, after acl.Stored, err error) {
	before, d := s.Draft()
	if err := edit(d); err != nil {
		return nil, after, err
	}
	after = d.Store(rand.Text())
	d.ResetDefault("any") // The users must leave room for --reset-access.
	if max(len(after.Text), len(d.Store(rand.Text()).Text)) > catalog.MaxUsersBytes {
		err = fmt.Errorf("the rules of all users are limited to %d KiB in total; delete users or shorten their rules",
			catalog.MaxUsersBytes>>10)
	}
	return before, after, err
}

// Change applies edit to the cluster's ACL users. It returns once this node enforces the result. If a concurrent change
// commits first, edit is called again on the updated users.
func (s Store) Change(ctx context.Context, edit func(*acl.Draft) error) error {
	c := s.Membership.Cluster()
	if c == nil {
		return control.ErrJoining
	}
	for {
		before, after, err := s.prepare(edit)
		if err != nil {
			return err
		}
		unchanged := after.SameUsers(before.Stored)
		if unchanged { // A no-op swap only checks that this node's users are current, and needs no Raft log entry.
			after = before.Stored
		}
		swapped, err := c.SwapSettings(ctx, config.UserSettings(before.Stored), config.UserSettings(after))
		if err != nil || swapped && unchanged {
			return err
		}
		// Wait until this node enforces newer users: the result of this swap or, if the swap failed, the concurrent
		// change.
		for current := s.current(); current == before ||
			swapped && current.Epoch == before.Epoch; current = s.current() {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(time.Millisecond):
			}
		}
		if swapped {
			return nil
		}
	}
}

// LogSkippedRules logs the rules that were skipped when the draft was loaded from a file.
func LogSkippedRules(d *acl.Draft) {
	if skipped := d.Skipped(); len(skipped) > 0 {
		slog.Warn("ignoring ACL rules for commands that Troupe does not implement",
			"rules", strings.Join(skipped, ", "))
	}
}
