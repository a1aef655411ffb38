package session

import (
	"crypto/x509"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/session/auth"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

// Authenticate returns the user with this name and password, for a client at remote ("ip:port"). It fails with
// auth.ErrWrongPass, auth.ErrTooManyFailures or a LOADING error. It may be called from any goroutine.
func (srv *Server) Authenticate(remote, name, password string) (*acl.User, reply.Error) {
	l := srv.Admission.Limits()
	var u *acl.User
	if srv.logins.Check(remote, name, password, l.MaxFailures, time.Now(), func() bool {
		u = l.Users.Authenticate(name, password)
		return u != nil
	}) {
		srv.logins.Report(remote, name, l.Users)
		return nil, auth.ErrTooManyFailures
	}
	loading := srv.Loading.Err()
	// A loading node does not know the cluster's users yet. It therefore cannot reject a named user, or trust that the
	// default user has no password.
	if loading != "" && (u == nil && name != acl.DefaultName || u == l.Users.Default && u.NoPass()) {
		return nil, loading
	}
	if u == nil {
		srv.logins.Report(remote, name, l.Users)
		return nil, auth.ErrWrongPass
	}
	return u, ""
}

// Login authenticates the session with a user name and password. It is used by AUTH and HELLO.
func (s *Session) Login(r *LocalCall, name, password string) reply.Error {
	u, err := s.Server.Authenticate(s.Conn.Remote, name, password)
	if err != "" {
		s.logDenial(acl.Denial{Reason: acl.DeniedAuth, Object: string(r.Args[0])}, denialContext(r.Tx != nil), name)
		return err
	}
	s.User, s.Authed = u, true
	s.Refresh()
	return ""
}

// loginWithCertificate authenticates a new session as the first enabled user that its verified certificate names, as
// tls-auth-clients-user requests. If there is no such user, the client remains the default user. A loading node returns
// an error in that case, because it does not know the cluster's users yet.
func (s *Session) loginWithCertificate(cert *x509.Certificate) reply.Error {
	l := s.Server.Admission.Limits()
	names := l.CertificateUser.UserNames(cert)
	if len(names) == 0 {
		return ""
	}
	for _, name := range names {
		if u := l.Users.Find(name); u != nil && u.Enabled() {
			s.User, s.Authed = u, true
			return ""
		}
	}
	if err := s.Server.Loading.Err(); err != "" {
		return err
	}
	s.Server.logins.Report(s.Conn.Remote, names[0], l.Users)
	s.logDenial(acl.Denial{Reason: acl.DeniedCertificate}, denialContext(false), names[0])
	return ""
}

// OpenerAs returns an opener whose connections are already authenticated as user. The node uses such connections to
// send commands on behalf of a client at remote ("ip:port"). Unless metered is true, they do not count in the
// statistics, so that looking at a cluster does not change what its charts show.
func (p *Port) OpenerAs(user *acl.User, remote string, metered bool) eventloop.Opener {
	return func(c *eventloop.Conn, w any) eventloop.Session {
		c.Remote = remote
		return p.open(c, w, true, func(s *Session) reply.Error {
			s.User, s.Authed, s.slotMap = user, true, nil // The node's own connections do not follow redirections.
			if !metered {
				s.stats, s.unmetered = s.w.stats.Unmetered(), true
				s.Replies.Init(c, &s.w.pools, s.stats)
			}
			return ""
		})
	}
}

// UsersChanged applies changed ACL users to all sessions, including idle ones. It may be called from any goroutine.
func (srv *Server) UsersChanged() {
	if srv.Loading.Active() { // FinishLoading revalidates all sessions
		return
	}
	for _, s := range srv.Clients.List() {
		s.poster.PostIfOpen(s.Refresh)
	}
}

// refreshUser updates the session to its user's current rules. It closes the connection if the user has been deleted or
// is no longer permitted its subscriptions. If the session's own command may have deleted the user, its reply is sent
// first.
func (s *Session) refreshUser(users *acl.Users) {
	s.User = users.Current(s.User)
	switch deleted := s.User == acl.Nobody; {
	case deleted && s.last != nil && (s.last.Spec == &execSpec || isACL(s.last)):
		s.closeDeletedUser()
	case deleted, s.Subs > 0 && s.User.Restricted && !s.Server.hub.SubscriptionsAllowed(s):
		s.Conn.CloseAfterReply() // stops further messages from being delivered
		s.Kill()
	}
}

func isACL(info *command.Info) bool { return info.Parent != nil && info.Parent.Name == "acl" }

// closeDeletedUser closes the connection of a client whose user has been deleted. While a reply is pending it does
// nothing, and endIteration calls it again later.
func (s *Session) closeDeletedUser() {
	if !s.Conn.Paused() && s.Replies.Len() == 0 {
		s.Conn.CloseAfterReply()
	}
}

// AdoptUsers calls adopt, which gives a loading node the users of its cluster, and then checks the clients that have
// already logged in. They may have used a password from the node's configuration that the cluster has revoked.
func (srv *Server) AdoptUsers(adopt func()) {
	srv.Loading.Exclusively(func() {
		adopt()
		for _, s := range srv.Clients.List() {
			if s.Authed {
				s.revalidateLogin(srv.Admission.Limits().Users)
			}
		}
	})
}

// revalidateLogin checks a client that connected before the node knew the cluster's users. The client keeps its login
// only if those users would have allowed it. It keeps its subscriptions, tracking or MONITOR only if its user is
// unrestricted. Otherwise it is disconnected.
func (s *Session) revalidateLogin(users *acl.Users) {
	if s.User == acl.Node {
		return
	}
	current := users.Find(s.User.Name)
	stale := s.Authed && (current == nil || current.LoginRules() != s.User.LoginRules())
	s.User = current
	if stale || !s.Authed {
		s.User, s.Authed = users.Default, users.NoAuthRequired()
	}
	if stale || (s.Monitors || s.Subs > 0 || s.Tracking != nil) && (!s.Authed || s.User.Restricted) {
		s.shared.killed.Store(true)
		s.Conn.Post(s.Conn.Close)
	}
}

// checkACL checks a command of a restricted user. It returns "" if the command is allowed. Otherwise it adds an entry
// to the ACL log and returns the error for the client.
func (s *Session) checkACL(info *command.Info, args [][]byte) reply.Error {
	d := s.User.Check(info, args, &s.w.keys)
	if d.Reason == acl.Allowed {
		return ""
	}
	s.last = info
	s.logDenial(d, denialContext(s.tx.queue != nil), s.User.Name)
	return reply.Error("NOPERM " + d.Message(s.User.Name))
}

// deniedByACL reports whether checkACL would reject the command, without recording anything.
func (s *Session) deniedByACL(args [][]byte) bool {
	if !s.User.Restricted {
		return false
	}
	info, err := s.Server.Table.Resolve(args)
	return err == "" && s.User.Check(info, args, &s.w.keys).Reason != acl.Allowed
}

// The internal command ~denied <reason> replaces a queued command that the user is no longer allowed to run.
var deniedSpec = command.Spec{
	Name: "~denied", Number: 574, Group: command.GroupTransactions, Arity: 2,
	Flags: command.Internal | command.Admin, Route: command.RouteLocal,
}

func replyDenied(_ *Session, r *LocalCall) {
	r.Out.Error("NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
		"This command is no longer allowed for the following reason: no permission to " + reply.Error(r.Args[1]))
}

var deniedInExec = [...]string{
	acl.DeniedCommand: "execute the command or subcommand",
	acl.DeniedKey:     "touch the specified keys",
	acl.DeniedChannel: "access one of the channels used as arguments",
}

// checkQueueACL checks the commands of a transaction again, because the user's rules may have changed since they were
// queued.
func (s *Session) checkQueueACL(queue []saga.Queued) {
	for i, q := range queue {
		if d := s.User.Check(q.Cmd, q.Args, &s.w.keys); d.Reason != acl.Allowed {
			s.logDenial(d, denialContext(true), s.User.Name)
			queue[i] = saga.Queued{Cmd: s.Server.Table.Find(deniedSpec.Name),
				Args: [][]byte{[]byte(deniedSpec.Name), []byte(deniedInExec[d.Reason])}}
		}
	}
}

func denialContext(inTransaction bool) string {
	if inTransaction {
		return "multi"
	}
	return "toplevel"
}

// deniedInScript implements saga.Env.OnDenied.
func deniedInScript(client saga.Local, user *acl.User, d acl.Denial) {
	client.(*Session).logDenial(d, "lua", user.Name)
}

func (s *Session) logDenial(d acl.Denial, context, user string) {
	if !s.poster.Closed() { // after the connection has closed, this may run off the event loop
		s.UpdateInfo(0)
	}
	s.Server.Stats.Denials[d.Reason].Add(1)
	now := s.Server.Clock.UnixMilli()
	s.Server.Denials.Add(auth.LogEntry{
		Denial: auth.Denial{Reason: d.Reason.String(), Context: context, Object: d.Object, User: user},
		ID:     s.Server.newUniqueID(), Count: 1, Created: now, At: now, Client: s.Server.describeClient(s),
	}, s.Server.Admission.Limits().LogEntries)
}
