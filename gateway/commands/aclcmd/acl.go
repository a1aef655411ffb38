package aclcmd

import (
	"crypto/rand"
	"encoding/hex"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

func currentUsers(srv *session.Server) *acl.Users { return srv.Admission.Limits().Users }

func aclWhoami(s *session.Session, r *session.LocalCall) { r.Out.BulkString(s.User.Name) }

func aclUsers(s *session.Session, r *session.LocalCall) {
	writeEach(r.Out, currentUsers(s.Server).All(), func(u *acl.User) string { return u.Name })
}

func aclList(s *session.Session, r *session.LocalCall) {
	writeEach(r.Out, currentUsers(s.Server).All(), (*acl.User).Line)
}

// writeEach writes an array that contains one string for each element of list.
func writeEach[T any](w *reply.Writer, list []T, text func(T) string) {
	w.Array(len(list))
	for _, v := range list {
		w.BulkString(text(v))
	}
}

func aclGetuser(s *session.Session, r *session.LocalCall) {
	u, w := currentUsers(s.Server).Find(string(r.Args[2])), r.Out
	if u == nil {
		w.Null()
		return
	}
	rules := func(s *acl.Selector) {
		handler.WriteStrings(w, "commands", s.Commands(), "keys", s.Keys(), "channels", s.Channels())
	}
	w.Map(6)
	w.BulkString("flags")
	w.Set(len(u.Flags()))
	handler.WriteStrings(w, u.Flags()...)
	w.BulkString("passwords")
	w.Array(len(u.Passwords))
	handler.WriteStrings(w, u.Passwords...)
	rules(u.Selectors[0])
	w.BulkString("selectors")
	w.Array(len(u.Selectors) - 1)
	for _, s := range u.Selectors[1:] {
		w.Map(3)
		rules(s)
	}
}

// checkAtMostOneOption reports whether the subcommand has at most one argument. If it has more, an error reply is
// written.
func checkAtMostOneOption(r *session.LocalCall) bool {
	if len(r.Args) > 3 {
		r.Out.Error(handler.ErrBadSubcommand("ACL", r.Args[1]))
	}
	return len(r.Args) <= 3
}

func aclCat(s *session.Session, r *session.LocalCall) {
	switch name := r.Args[len(r.Args)-1]; {
	case !checkAtMostOneOption(r):
	case len(r.Args) == 2:
		r.Out.Array(len(command.CategoryNames()))
		handler.WriteStrings(r.Out, command.CategoryNames()...)
	case command.ParseCategory(name) == 0:
		r.Out.Error(reply.Error("ERR Unknown category '" +
			handler.OneLine(name[:min(len(name), handler.MaxEchoedArgBytes)]) + "'"))
	default:
		writeEach(r.Out, acl.InCategory(s.Server.Table, command.ParseCategory(name)), func(i *command.Info) string {
			return i.FullName
		})
	}
}

const (
	defaultPasswordBits = 256
	maxPasswordBits     = 4096

	errPasswordBits reply.Error = "ERR ACL GENPASS argument must be the number of bits for the output password, a " +
		"positive number up to 4096"
)

func aclGenpass(_ *session.Session, r *session.LocalCall) {
	bits, ok := int64(defaultPasswordBits), checkAtMostOneOption(r)
	if len(r.Args) == 3 {
		bits, ok = handler.IntArg(r, 2, reply.ErrNotInteger)
	}
	switch {
	case !ok:
	case bits < 1 || bits > maxPasswordBits:
		r.Out.Error(errPasswordBits)
	default:
		random := make([]byte, (bits+7)/8)
		_, _ = rand.Read(random) // never fails
		r.Out.BulkString(hex.EncodeToString(random)[:(bits+3)/4])
	}
}

func aclDryrun(s *session.Session, r *session.LocalCall) {
	u, args := currentUsers(s.Server).Find(string(r.Args[2])), r.Args[3:]
	info, err := s.Server.Table.Resolve(args)
	switch {
	case u == nil:
		err = reply.Error("ERR User '" + handler.OneLine(r.Args[2]) + "' not found")
	case info == nil:
		err = reply.Error("ERR Command '" + handler.OneLine(args[0]) + "' not found")
	}
	if err != "" {
		r.Out.Error(err)
		return
	}
	if d := u.Check(info, args, new([]command.KeyPos)); d.Reason != acl.Allowed {
		r.Out.BulkString(d.Explain(u.Name))
		return
	}
	r.Out.OK()
}
