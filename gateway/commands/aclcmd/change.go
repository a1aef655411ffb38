package aclcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/config/conf"
	"github.com/troupedb/troupe/gateway/node/users"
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
		users.LogSkippedRules(d)
		return nil
	}, (*reply.Writer).OK)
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
		s.Refresh()
		if err != nil {
			r.Out.Error(handler.ClientError(s.Server, err))
		} else {
			writeReply(r.Out)
		}
	}
	change := func(ctx context.Context) error { return h.users.Change(ctx, edit) }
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
	current, draft := h.users.Draft()
	err := draft.Load(name, current.File()) // the file format cannot express a selector pattern that ends in ")"
	if err != nil {
		err = fmt.Errorf("the saved file would not be loadable: %w", err)
	} else if err = conf.ReplaceFile(name, current.File(), 0o600); err == nil {
		return ""
	}
	node := cmp.Or(srv.Topology.Load().LocalMember(), &topology.Member{}).Name
	return handler.ClientError(srv,
		fmt.Errorf("%s at %s: %w", "There was an error trying to save the ACLs", cmp.Or(node, "this node"), err))
}
