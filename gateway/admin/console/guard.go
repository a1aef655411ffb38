package console

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
)

// guard authenticates and authorizes console requests. If the default user has no password, the console is available
// only to browsers on the node's own machine. Otherwise it requires a login. The monitoring endpoints are public, as
// with redis_exporter.
type guard struct {
	clock     *clock.Clock
	table     *command.Table
	admission *admission.Controller
	settings  *config.Store
	certs     *certs.Source
	secret    nodeauth.Secret
}

// tlsConfigForClient returns the node's TLS configuration with client certificates made optional, because monitoring
// systems do not present them. checkAccess enforces the certificate requirement for all non-public paths.
func (g *guard) tlsConfigForClient(*tls.ClientHelloInfo) (*tls.Config, error) {
	c := g.certs.ForClients().Clone()
	c.ClientAuth, c.SessionTicketsDisabled = min(c.ClientAuth, tls.VerifyClientCertIfGiven), true
	return c, nil
}

// lacksCertificate reports whether a request is missing a required client certificate. A certificate is required if the
// node has no plaintext port and tls-auth-clients is yes.
func (g *guard) lacksCertificate(r *http.Request) bool {
	return r.TLS != nil && !hasVerifiedCert(r) && g.settings.Value("port") == "0" &&
		g.settings.Value("tls-auth-clients") == "yes"
}

func hasVerifiedCert(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

// publicPaths lists the paths that are served to any address without a login.
var publicPaths = map[string]bool{
	"/metrics": true, "/scrape": true, "/health": true, "/ready": true, "/safe-to-stop": true,
}

func (g *guard) users() *acl.Users { return g.admission.Limits().Users }

// isTrusted reports whether a request has a verified client certificate or comes from a browser on this machine. A
// local request must also have a local Host header, to prevent DNS rebinding.
func isTrusted(r *http.Request) bool {
	return hasVerifiedCert(r) || isLocal(r.RemoteAddr) && isLocal(r.Host)
}

// checkAccess is the outermost handler. It enforces the certificate, local-access and cross-origin rules on all paths
// except publicPaths.
func (g *guard) checkAccess(isKnownOrigin func(origin string) bool, next http.Handler) http.Handler {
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
		if g.users().NoAuthRequired() && !isTrusted(r) {
			http.Error(w, "This cluster has no password, so the console is available only on the node's own machine, "+
				"at 127.0.0.1. Set a password with CONFIG SET requirepass.", http.StatusForbidden)
			return
		}
		// Allow cross-origin requests from another node's console page, so that the page keeps working if that node
		// goes down.
		if origin := r.Header.Get("Origin"); origin != "" && isKnownOrigin(origin) {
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

// isConsoleOrigin reports whether origin is the console address of any cluster member, including members that are down.
func (w *watcher) isConsoleOrigin(origin string) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	for _, m := range w.cfg.Topology.Load().Members {
		if m.ConsolePort == 0 || strconv.Itoa(m.ConsolePort) != u.Port() {
			continue
		}
		if m.Host == u.Hostname() || isLocal(m.Host) && isLocal(u.Hostname()) {
			return true
		}
	}
	return false
}
