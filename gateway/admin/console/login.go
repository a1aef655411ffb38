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

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/gateway/session/auth"
	"github.com/troupedb/troupe/shard/command/acl"
)

const (
	tokenLifetime = 24 * time.Hour
	// maxClockSkew is how far the clock of the node that issued a token may be ahead of this node's clock.
	maxClockSkew = 5 * time.Minute
)

// handleLogin exchanges a user name and password for a token that every node of the cluster accepts.
func (c *Console) handleLogin(w http.ResponseWriter, r *http.Request) {
	var credentials struct{ User, Password string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxLoginBytes)).Decode(&credentials); err != nil {
		http.Error(w, "malformed login request", http.StatusBadRequest)
		return
	}
	name := cmp.Or(credentials.User, acl.DefaultName)
	switch user, err := c.cfg.Authenticate(r.RemoteAddr, name, credentials.Password); err {
	case "":
		writeJSON(w,
			map[string]string{"token": c.guard.newToken(c.guard.users(), user, c.now().Add(tokenLifetime).Unix())})
	case auth.ErrTooManyFailures:
		http.Error(w, "Too many failed logins. Try again in a minute.", http.StatusTooManyRequests)
	case auth.ErrWrongPass:
		c.cfg.Denials.Add(auth.LogEntry{
			Denial: auth.Denial{Reason: acl.DeniedAuth.String(), Context: "toplevel", Object: "AUTH", User: name},
			Count:  1, At: c.now().UnixMilli(), Client: "addr=" + r.RemoteAddr + " name=console",
		}, c.cfg.Admission.Limits().LogEntries)
		http.Error(w, "Wrong user name or password.", http.StatusForbidden)
	default:
		http.Error(w, string(err), http.StatusServiceUnavailable)
	}
}

// newToken returns a login token made of the expiry time in Unix seconds, the user name and a signature. Tokens are
// self-contained, so nodes do not store them. A token is revoked when its user is disabled or deleted, or when the
// user's passwords change.
func (g *guard) newToken(users *acl.Users, u *acl.User, expiry int64) string {
	return signToken(g.secret.Key(nodeauth.ConsoleTokens), users, u, expiry)
}

func signToken(key []byte, users *acl.Users, u *acl.User, expiry int64) string {
	mac := hmac.New(sha256.New, users.SigningKey(key, u))
	fmt.Fprint(mac, expiry)
	return fmt.Sprintf("%d.%x.%s", expiry, u.Name, hex.EncodeToString(mac.Sum(nil)))
}

// validExpiry reports whether a token's expiry time, in Unix seconds, is acceptable. It must be in the future, but by
// no more than tokenLifetime plus maxClockSkew.
func validExpiry(expiry int64, now time.Time) bool {
	return now.Unix() < expiry && expiry <= now.Add(tokenLifetime+maxClockSkew).Unix()
}

// authenticate returns the user named by the request's token. Without a valid token, it returns the default user if
// that user needs no password and the request is trusted, and otherwise nil, which means that the client must log in.
func (g *guard) authenticate(r *http.Request) *acl.User {
	users, token := g.users(), strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	expiry, name := int64(0), ""
	if _, err := fmt.Sscanf(token, "%d.%x.", &expiry, &name); err == nil && validExpiry(expiry, g.clock.Now()) {
		u := users.Find(name)
		for _, key := range g.secret.Keys(nodeauth.ConsoleTokens) {
			if u != nil && hmac.Equal([]byte(token), []byte(signToken(key, users, u, expiry))) {
				return u
			}
		}
	}
	if users.NoAuthRequired() && isTrusted(r) {
		return users.Default
	}
	return nil
}

type userKey struct{}

// userOf returns the user of a request that the guard has authorized.
func userOf(r *http.Request) *acl.User { return r.Context().Value(userKey{}).(*acl.User) }

// authorize passes a request to next if allowed returns true for its user. It responds with 401 if the client has not
// logged in, and with the given status and text if the user is not allowed.
func (g *guard) authorize(next http.HandlerFunc, allowed func(*acl.User) bool, status int, text string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch u := g.authenticate(r); {
		case u == nil:
			http.Error(w, "Log in as a user of this cluster.", http.StatusUnauthorized)
		case !allowed(u):
			http.Error(w, fmt.Sprintf("User %q %s", u.Name, text), status)
		default:
			serveProtected(next, w, r.WithContext(context.WithValue(r.Context(), userKey{}, u)))
		}
	})
}

// mayView reports whether a user may use the console. That requires permission to run INFO, because the console shows
// the same data.
func (g *guard) mayView(u *acl.User) bool {
	return u.MayRun(g.table.ByFullName([]byte("info")), nil)
}

// requireViewer admits every user who may use the console. next must redact the keys that the user may not read.
func (g *guard) requireViewer(next http.HandlerFunc) http.Handler {
	return g.authorize(next, g.mayView, http.StatusUnauthorized,
		"may not run INFO, which the console requires. Log in as another user.")
}

// requireFullAccess admits only users who may read all keys and run TROUPE STATS, so next need not redact anything.
func (g *guard) requireFullAccess(next http.HandlerFunc) http.Handler {
	return g.authorize(next, func(u *acl.User) bool {
		stats := g.table.ByFullName([]byte("troupe|stats"))
		return u.ValueScope(g.table, stats).MayReadAll() && u.MayRun(stats, nil)
	}, http.StatusForbidden,
		"may not view this. It requires read access to all keys and permission to run TROUPE STATS.")
}
