package console

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/gateway/auth"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command/acl"
)

// guard authenticates and authorizes console requests. If the default user has no password, the console is available
// only to browsers on the node's own machine. Otherwise it requires a login. The monitoring endpoints are public, as
// with redis_exporter.
type guard struct {
	srv    *session.Server
	certs  *auth.TLSSource
	secret nodeauth.Secret
}

// handshake returns the node's TLS configuration with client certificates made optional, because monitoring systems
// have none. See lacksCertificate.
func (g *guard) handshake(*tls.ClientHelloInfo) (*tls.Config, error) {
	c := g.certs.Config().Clone()
	c.ClientAuth, c.SessionTicketsDisabled = min(c.ClientAuth, tls.VerifyClientCertIfGiven), true
	return c, nil
}

// lacksCertificate reports whether a request has no client certificate although every TCP client of the node needs one.
func (g *guard) lacksCertificate(r *http.Request) bool {
	return r.TLS != nil && !verified(r) && g.srv.Config.Value("port") == "0" &&
		g.srv.Config.Value("tls-auth-clients") == "yes"
}

func verified(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

// publicPaths lists the paths that are served to any address without a login.
var publicPaths = map[string]bool{"/metrics": true, "/scrape": true, "/health": true, "/ready": true}

func (g *guard) users() *acl.Users { return g.srv.Limits.Load().Users }

// trusted reports whether a request has a verified client certificate or comes from a browser on this machine. The Host
// header must be local too, to prevent DNS rebinding.
func trusted(r *http.Request) bool { return verified(r) || isLocal(r.RemoteAddr) && isLocal(r.Host) }

// checkOrigin is the outermost handler. It enforces the certificate, local-access and cross-origin rules.
func (g *guard) checkOrigin(known func(origin string) bool, next http.Handler) http.Handler {
	protected := http.NewCrossOriginProtection().Handler(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if publicPaths[r.URL.Path] {
			next.ServeHTTP(w, r)
			return
		}
		if g.lacksCertificate(r) {
			http.Error(w, "This node requires a client certificate (tls-auth-clients), including from browsers. To "+
				"create a file that your browser can import, run this in a client directory created by `troupe "+
				"cert`:\n\nopenssl pkcs12 -export -in cert.pem -inkey key.pem -out browser.p12", http.StatusForbidden)
			return
		}
		if g.users().NoAuthRequired() && !trusted(r) {
			http.Error(w, "This cluster has no password, so the console is available only on the node's own machine, "+
				"at 127.0.0.1. Set a password with CONFIG SET requirepass.", http.StatusForbidden)
			return
		}
		// Allow requests from a console page that was loaded from another node, because that node may now be down.
		if origin := r.Header.Get("Origin"); origin != "" && known(origin) {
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
		protected.ServeHTTP(w, r)
	})
}

// isLocal reports whether an address, with or without a port, is a loopback address or localhost.
func isLocal(address string) bool {
	host := address
	if h, _, err := net.SplitHostPort(address); err == nil {
		host = h
	}
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// isConsoleOrigin reports whether an origin is the console of a node of this cluster, even if that node is down.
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
