package console

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/gateway/certs"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command/acl"
)

// guard decides who may see what. Where the default user has no password the page is for browsers on the node's own
// machine; else it asks for a user and a password (login.go). What monitoring asks for is open, as with redis_exporter.
type guard struct {
	srv    *session.Server
	certs  *certs.Source
	secret auth.Secret
}

// handshake returns the node's TLS, but lets clients without a certificate in: monitoring has none. See lacksCertificate.
func (g *guard) handshake(*tls.ClientHelloInfo) (*tls.Config, error) {
	c := g.certs.Config().Clone()
	c.ClientAuth, c.SessionTicketsDisabled = min(c.ClientAuth, tls.VerifyClientCertIfGiven), true
	return c, nil
}

// lacksCertificate tells whether a request has no certificate although no client gets in over TCP without one.
func (g *guard) lacksCertificate(r *http.Request) bool {
	return r.TLS != nil && !verified(r) && g.srv.Config.Value("port") == "0" && g.srv.Config.Value("tls-auth-clients") == "yes"
}

func verified(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

// open are the paths that need no login, from anywhere.
var publicPaths = map[string]bool{"/metrics": true, "/scrape": true, "/health": true, "/ready": true}

func (g *guard) users() *acl.Users { return g.srv.Limits.Load().Users }

// trusted tells whether a request has a certificate, or is of a browser on this machine. A name that somebody else points here does not count.
func trusted(r *http.Request) bool { return verified(r) || isLocal(r.RemoteAddr) && isLocal(r.Host) }

// outer looks at where a request comes from, before anything else.
func (g *guard) checkOrigin(known func(origin string) bool, next http.Handler) http.Handler {
	foreign := http.NewCrossOriginProtection().Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if publicPaths[r.URL.Path] {
			next.ServeHTTP(w, r)
			return
		}
		if g.lacksCertificate(r) {
			http.Error(w, "This node wants a certificate of every client (tls-auth-clients), so of your browser too. In a client's folder of `troupe cert`, "+
				"this makes a file that a browser can import:\n\nopenssl pkcs12 -export -in cert.pem -inkey key.pem -out browser.p12", http.StatusForbidden)
			return
		}
		if g.users().NoAuthRequired() && !trusted(r) {
			http.Error(w, "This cluster has no password, so its page opens only in a browser on the node's own machine, at 127.0.0.1. "+
				"CONFIG SET requirepass sets one.", http.StatusForbidden)
			return
		}
		if origin := r.Header.Get("Origin"); origin != "" && known(origin) { // the page of another node, which may have ended
			h := w.Header()
			h.Set("Access-Control-Allow-Origin", origin)
			h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type")
			h.Set("Vary", "Origin")
			if r.Method == http.MethodOptions {
				w.WriteHeader(http.StatusNoContent)
				return
			}
			next.ServeHTTP(w, r)
			return
		}
		foreign.ServeHTTP(w, r)
	})
}

// isLocal tells whether an address, with or without a port, is this machine's own.
func isLocal(address string) bool {
	host := address
	if h, _, err := net.SplitHostPort(address); err == nil {
		host = h
	}
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// isPage tells whether an origin is the page of another node of this cluster, also of one that has ended.
func (w *watcher) isConsoleOrigin(origin string) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	for _, m := range w.srv.Env.Topology.Load().Members {
		if m.ConsolePort == 0 || strconv.Itoa(m.ConsolePort) != u.Port() {
			continue
		}
		if m.Host == u.Hostname() || isLocal(m.Host) && isLocal(u.Hostname()) {
			return true
		}
	}
	return false
}
