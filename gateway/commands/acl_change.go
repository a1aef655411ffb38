package commands

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

const errNoACLFile reply.Error = "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER " +
	"command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration."

func toStrings(args [][]byte) []string {
	texts := make([]string, len(args))
	for i := range args {
		texts[i] = string(args[i])
	}
	return texts
}

func aclSetuser(s *session.Session, r *session.LocalCall) {
	args := toStrings(r.Args[2:])
	runUserChange(s, r, func(d *acl.Draft) error { return d.Set(args[0], args[1:]) }, (*reply.Writer).OK)
}

func aclDeluser(s *session.Session, r *session.LocalCall) {
	names, deleted := toStrings(r.Args[2:]), 0
	runUserChange(s, r, func(d *acl.Draft) (err error) {
		deleted, err = d.Delete(names)
		return err
	}, func(w *reply.Writer) { w.Int(int64(deleted)) })
}

func aclLoad(s *session.Session, r *session.LocalCall) {
	name := s.Server.Config.Value("aclfile")
	runUserChange(s, r, func(d *acl.Draft) error {
		if name == "" {
			return errNoACLFile
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return fmt.Errorf("%s '%s': %w", "Error loading ACLs, opening file", name, errors.Unwrap(err))
		}
		if err := d.Load(name, string(text)); err != nil {
			return fmt.Errorf("%w WARNING: ACL errors detected, no change to the previously active ACL rules was performed", err)
		}
		LogSkippedRules(d)
		return nil
	}, (*reply.Writer).OK)
}

// LogSkippedRules logs the rules that were left out when the draft was loaded from a file.
func LogSkippedRules(d *acl.Draft) {
	if skipped := d.Skipped(); len(skipped) > 0 {
		slog.Warn("ACL rules have no effect because Troupe does not have the commands that they name",
			"rules", strings.Join(skipped, ", "))
	}
}

// changeUsers changes the users, and answers when all nodes obey them. A node that stays silent has no lease by then, and
// gets none before it has the change.
func runUserChange(s *session.Session, r *session.LocalCall, edit func(*acl.Draft) error, writeReply func(*reply.Writer)) {
	if reason := s.Server.Loading(); reason != "" { // the catalog is not there yet
		r.Out.Error(reason)
		return
	}
	finish := func(r *session.LocalCall, err error) {
		if s.Refresh(); err != nil {
			r.Out.Error(clientError(s.Server, err))
		} else {
			writeReply(r.Out)
		}
	}
	change := func(ctx context.Context) error { return ChangeUsers(ctx, s.Server, edit) }
	if _, shared := s.Server.Cluster.(session.SettingsSwapper); !shared {
		finish(r, change(context.Background()))
		return
	}
	runCatalogOp(s, r, catalogTimeout, change, func(r *session.LocalCall, err error) {
		if err != nil {
			finish(r, err)
			return
		}
		epoch := int64(currentUsers(s.Server).Epoch)
		r.QueryUntil(s, nil, func(a session.PeerReplies) bool {
			behind := len(a)
			a.Each(func(_ topology.MemberNumber, v reply.Value) {
				if v.Int >= epoch {
					behind--
				}
			})
			return behind == 0
		}, func(r *session.LocalCall, _ session.PeerReplies) { finish(r, nil) })
	})
}

// aclEpochHere tells which users the node obeys. It gets them from the catalog.
func aclEpochForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	w.Int(int64(currentUsers(srv).Epoch))
}

// ChangeUsers changes the users of the cluster, or of a node that is in none, and returns when this node obeys them. If
// another change comes first, edit is called again, with that.
func ChangeUsers(ctx context.Context, srv *session.Server, edit func(*acl.Draft) error) error {
	store, ok := srv.Cluster.(session.SettingsSwapper)
	if !ok {
		store = srv.Config
	}
	for {
		before, d := DraftUsers(srv)
		if err := edit(d); err != nil {
			return err
		}
		after := d.Store(rand.Text())
		if len(after.Text) > catalog.MaxUsersBytes {
			return fmt.Errorf("the rules of all users may take %d KiB together: delete users, or give them fewer rules", catalog.MaxUsersBytes>>10)
		}
		unchanged := after.SameUsers(before.Stored)
		if unchanged { // The swap then only verifies that this node's users are current, which needs no log entry.
			after = before.Stored
		}
		swapped, err := store.SwapSettings(ctx, config.UserSettings(before.Stored), config.UserSettings(after))
		if err != nil || swapped && unchanged {
			return err
		}
		for current := currentUsers(srv); current == before || swapped && current.Epoch == before.Epoch; current = currentUsers(srv) {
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

// DraftUsers returns the users that a node obeys, and a draft of the next ones.
func DraftUsers(srv *session.Server) (*acl.Users, *acl.Draft) {
	l := srv.Limits.Load()
	return l.Users, l.Users.Draft(acl.RuleContext{Table: srv.Table, AllChannels: l.AllChannels})
}

// aclSave writes the aclfile of every node that has one, as any of them may found the next cluster.
func aclSave(s *session.Session, r *session.LocalCall) {
	if s.Server.Config.Value("aclfile") == "" {
		r.Out.Error(errNoACLFile)
		return
	}
	if err := saveUsers(s.Server); err != "" {
		r.Out.Error(err)
		return
	}
	r.QueryPeers(s, func(r *session.LocalCall, a session.PeerReplies) {
		if unresponsive := s.Server.Unresponsive(a); unresponsive != "" {
			r.Out.Error(errUnresponsive(unresponsive, "its aclfile is not written"))
			return
		}
		for i := range a {
			if a[i].Reply[0] == '-' {
				r.Out.Raw(a[i].Reply)
				return
			}
		}
		r.Out.OK()
	})
}

func aclSaveForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	if err := saveUsers(srv); err != "" {
		w.Error(err)
		return
	}
	w.OK()
}

// saveUsers writes this node's aclfile, if it has one.
func saveUsers(srv *session.Server) reply.Error {
	name := srv.Config.Value("aclfile")
	if name == "" {
		return ""
	}
	users, draft := DraftUsers(srv)
	err := draft.Load(name, users.File()) // a pattern in a selector cannot end with ")" there
	if err != nil {
		err = fmt.Errorf("the file could not be read again: %w", err)
	} else if err = replaceFile(name, users.File(), 0o600); err == nil {
		return ""
	}
	node := cmp.Or(srv.Env.Topology.Load().LocalMember(), &topology.Member{}).Name
	return clientError(srv, fmt.Errorf("%s at %s: %w", "There was an error trying to save the ACLs", cmp.Or(node, "this node"), err))
}

// replaceFile writes a file. After a crash the file is the old or the new one.
func replaceFile(name, text string, mode os.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".tmp-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // it is gone if all went well
	_, err = f.WriteString(text)
	if err := cmp.Or(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), name); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	return cmp.Or(dir.Sync(), dir.Close())
}
