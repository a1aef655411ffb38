package aclcmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/config/conf"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

const errNoACLFile reply.Error = "ERR This Redis instance is not configured to use an ACL file. You may want to " +
	"specify users via the ACL SETUSER " +
	"command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store " +
	"users in the Redis configuration."

func (h *handlers) aclSetuser(s *session.Session, r *session.LocalCall) {
	args := handler.ToStrings(r.Args[2:])
	h.runUserChange(s, r, func(d *acl.Draft) error { return d.Set(args[0], args[1:]) }, (*reply.Writer).OK)
}

func (h *handlers) aclDeluser(s *session.Session, r *session.LocalCall) {
	names, deleted := handler.ToStrings(r.Args[2:]), 0
	h.runUserChange(s, r, func(d *acl.Draft) (err error) {
		deleted, err = d.Delete(names)
		return err
	}, func(w *reply.Writer) { w.Int(int64(deleted)) })
}

func (h *handlers) aclLoad(s *session.Session, r *session.LocalCall) {
	name := h.settings.Value("aclfile")
	h.runUserChange(s, r, func(d *acl.Draft) error {
		if name == "" {
			return errNoACLFile
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return fmt.Errorf("%s '%s': %w", "Error loading ACLs, opening file", name, errors.Unwrap(err))
		}
		if err := d.Load(name, string(text)); err != nil {
			return fmt.Errorf("%w WARNING: ACL errors detected, no change to the previously active ACL rules was "+
				"performed", err)
		}
		LogSkippedRules(d)
		return nil
	}, (*reply.Writer).OK)
}

// LogSkippedRules logs the rules that were skipped when the draft was loaded from a file.
func LogSkippedRules(d *acl.Draft) {
	if skipped := d.Skipped(); len(skipped) > 0 {
		slog.Warn("ignoring ACL rules for commands that Troupe does not implement",
			"rules", strings.Join(skipped, ", "))
	}
}

// runUserChange applies edit to the ACL users and replies once every node enforces the result. It is safe to stop
// waiting for an unresponsive node, because that node's lease has expired by then, and it cannot renew the lease until
// it has applied the change.
func (h *handlers) runUserChange(
	s *session.Session, r *session.LocalCall, edit func(*acl.Draft) error, writeReply func(*reply.Writer),
) {
	if reason := s.Server.Loading.Err(); reason != "" { // the catalog is not available yet
		r.Out.Error(reason)
		return
	}
	finish := func(r *session.LocalCall, err error) {
		if s.Refresh(); err != nil {
			r.Out.Error(handler.ClientError(s.Server, err))
		} else {
			writeReply(r.Out)
		}
	}
	change := func(ctx context.Context) error { return ChangeUsers(ctx, s.Server, h.settings, edit) }
	if s.Server.Membership.Cluster() == nil {
		finish(r, change(context.Background()))
		return
	}
	handler.RunCatalogOp(s, r, handler.CatalogTimeout, change, func(r *session.LocalCall, err error) {
		if err != nil {
			finish(r, err)
			return
		}
		epoch := int64(currentUsers(s.Server).Epoch)
		r.QueryUntil(s, nil, func(replies peer.Replies) bool {
			behind := len(replies)
			replies.Each(func(_ topology.MemberNumber, v reply.Value) {
				if v.Int >= epoch {
					behind--
				}
			})
			return behind == 0
		}, func(r *session.LocalCall, _ peer.Replies) { finish(r, nil) })
	})
}

// aclEpochForPeer replies with the epoch of this node's ACL users, which counts the changes to them. The users
// themselves are distributed through the catalog.
func aclEpochForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	w.Int(int64(currentUsers(srv).Epoch))
}

// ChangeUsers applies edit to the cluster's ACL users, or to the node's own users if it has no catalog or has not
// joined yet. It returns once this node enforces the result. If a concurrent change commits first, edit is called again
// on the updated users.
func ChangeUsers(ctx context.Context, srv *session.Server, settings *config.Store, edit func(*acl.Draft) error) error {
	swap := settings.SwapSettings
	if c := srv.Membership.Cluster(); c != nil {
		swap = c.SwapSettings
	}
	for {
		before, d := DraftUsers(srv)
		if err := edit(d); err != nil {
			return err
		}
		after := d.Store(rand.Text())
		d.ResetDefault("any") // The users must leave room for --reset-access.
		if max(len(after.Text), len(d.Store(rand.Text()).Text)) > catalog.MaxUsersBytes {
			return fmt.Errorf("the rules of all users are limited to %d KiB in total; delete users or shorten "+
				"their rules", catalog.MaxUsersBytes>>10)
		}
		unchanged := after.SameUsers(before.Stored)
		if unchanged { // A no-op swap only checks that this node's users are current, and needs no Raft log entry.
			after = before.Stored
		}
		swapped, err := swap(ctx, config.UserSettings(before.Stored), config.UserSettings(after))
		if err != nil || swapped && unchanged {
			return err
		}
		// Wait until this node enforces newer users: the result of this swap or, if the swap failed, the concurrent
		// change.
		for current := currentUsers(srv); current == before ||
			swapped && current.Epoch == before.Epoch; current = currentUsers(srv) {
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

// DraftUsers returns the ACL users that the node currently enforces, and an editable draft of them.
func DraftUsers(srv *session.Server) (*acl.Users, *acl.Draft) {
	l := srv.Admission.Limits()
	return l.Users, l.Users.Draft(acl.RuleContext{Table: srv.Table, AllChannels: l.AllChannels})
}

// aclSave implements ACL SAVE. It writes the aclfile on every node that has one, because any of them may bootstrap the
// next cluster.
func (h *handlers) aclSave(s *session.Session, r *session.LocalCall) {
	if h.settings.Value("aclfile") == "" {
		r.Out.Error(errNoACLFile)
		return
	}
	if err := h.saveUsers(s.Server); err != "" {
		r.Out.Error(err)
		return
	}
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its aclfile may not have been written"))
			return
		}
		for i := range replies {
			if replies[i].Reply[0] == '-' {
				r.Out.Raw(replies[i].Reply)
				return
			}
		}
		r.Out.OK()
	})
}

func (h *handlers) aclSaveForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	if err := h.saveUsers(srv); err != "" {
		w.Error(err)
		return
	}
	w.OK()
}

// saveUsers writes this node's aclfile, if it has one.
func (h *handlers) saveUsers(srv *session.Server) reply.Error {
	name := h.settings.Value("aclfile")
	if name == "" {
		return ""
	}
	users, draft := DraftUsers(srv)
	err := draft.Load(name, users.File()) // the file format cannot express a selector pattern that ends in ")"
	if err != nil {
		err = fmt.Errorf("the saved file would not be loadable: %w", err)
	} else if err = conf.ReplaceFile(name, users.File(), 0o600); err == nil {
		return ""
	}
	node := cmp.Or(srv.Topology.Load().LocalMember(), &topology.Member{}).Name
	return handler.ClientError(srv,
		fmt.Errorf("%s at %s: %w", "There was an error trying to save the ACLs", cmp.Or(node, "this node"), err))
}
