package console

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/gateway/access"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command/acl"
)

const (
	tokenLifetime = 24 * time.Hour
	// maxClockSkew is how far the clock of the node that issued a token may be ahead of this node's clock.
	maxClockSkew = 5 * time.Minute
)

// login gives a token for a user's name and password, which every node of the cluster takes.
func (c *Console) handleLogin(w http.ResponseWriter, r *http.Request) {
	var credentials struct{ User, Password string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxLogin)).Decode(&credentials); err != nil {
		http.Error(w, "this is no login", http.StatusBadRequest)
		return
	}
	srv, name := c.cfg.Server, cmp.Or(credentials.User, acl.DefaultName)
	switch user, err := srv.Authenticate(r.RemoteAddr, name, credentials.Password); err {
	case "":
		writeJSON(w, map[string]string{"token": c.guard.newToken(c.guard.users(), user, time.Now().Add(tokenLifetime).Unix())})
	case session.ErrTooManyFailures:
		http.Error(w, "Too many wrong passwords: try again in a minute.", http.StatusTooManyRequests)
	case session.ErrWrongPass:
		srv.ACL.Log.Add(access.Entry{
			Denial: access.Denial{Reason: acl.DeniedAuth.String(), Context: "toplevel", Object: "AUTH", User: name},
			Count:  1, At: time.Now().UnixMilli(), Client: "addr=" + r.RemoteAddr + " name=console",
		}, srv.Limits.Load().LogEntries)
		http.Error(w, "The user or the password is wrong.", http.StatusForbidden)
	default:
		http.Error(w, string(err), http.StatusServiceUnavailable)
	}
}

// A token has its end in Unix seconds, the user's name, and a signature. So no node has to remember it. It ends early when
// the user is disabled or deleted, or its passwords change.
func (g *guard) newToken(users *acl.Users, u *acl.User, until int64) string {
	mac := hmac.New(sha256.New, users.SigningKey(g.secret.Key(auth.ConsoleTokens), u))
	fmt.Fprint(mac, until)
	return fmt.Sprintf("%d.%x.%s", until, u.Name, hex.EncodeToString(mac.Sum(nil)))
}

// validExpiry reports whether an expiry time, in Unix seconds, is in the future and could have come from a login.
func validExpiry(until int64, now time.Time) bool {
	return now.Unix() < until && until <= now.Add(tokenLifetime+maxClockSkew).Unix()
}

// loggedIn returns the user that a request is of now, nil: it must log in.
func (g *guard) authenticate(r *http.Request) *acl.User {
	users, token := g.users(), strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	until, name := int64(0), ""
	if _, err := fmt.Sscanf(token, "%d.%x.", &until, &name); err == nil && validExpiry(until, time.Now()) {
		if u := users.Find(name); u != nil && hmac.Equal([]byte(token), []byte(g.newToken(users, u, until))) {
			return u
		}
	}
	if users.NoAuthRequired() && trusted(r) {
		return users.Default
	}
	return nil
}

type userKey struct{}

// userOf returns the user of a request that the guard has let through.
func userOf(r *http.Request) *acl.User { return r.Context().Value(userKey{}).(*acl.User) }

// admit lets a request through if its user is one that may. Others get the status and the text.
func (g *guard) authorize(next http.HandlerFunc, allowed func(*acl.User) bool, status int, text string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch u := g.authenticate(r); {
		case u == nil:
			http.Error(w, "Log in as a user of this cluster.", http.StatusUnauthorized)
		case !allowed(u):
			http.Error(w, fmt.Sprintf("The user %q %s", u.Name, text), status)
		default:
			serveProtected(next, w, r.WithContext(context.WithValue(r.Context(), userKey{}, u)))
		}
	})
}

// mayWatch tells whether a user may use the page at all: its figures are those of INFO.
func (g *guard) mayView(u *acl.User) bool {
	return u.MayRun(g.srv.Table.ByFullName([]byte("info")), nil)
}

// watchers lets all users of the page through. next must hide the keys that the user may not read.
func (g *guard) requireViewer(next http.HandlerFunc) http.Handler {
	return g.authorize(next, g.mayView, http.StatusUnauthorized, "may not run INFO, which this page needs. Log in as another one.")
}

// only lets through the users from whom nothing has to be hidden.
func (g *guard) requireFullAccess(next http.HandlerFunc) http.Handler {
	return g.authorize(next, func(u *acl.User) bool {
		return u.MayReadAll() && u.MayRun(g.srv.Table.ByFullName([]byte("troupe|stats")), nil)
	}, http.StatusForbidden, "may not see this: that takes all keys and TROUPE STATS.")
}
