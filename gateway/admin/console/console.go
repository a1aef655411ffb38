package console

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/admin/live"
	"github.com/troupedb/troupe/gateway/admin/metrics"
	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/eventloop/connlimit"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/gateway/node/watchdog"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/session/auth"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// DefaultPort is the port of redis_exporter, so that existing scrape jobs work unchanged.
const DefaultPort = 9121

// Limits of the console's HTTP server.
const (
	headerTimeout   = 5 * time.Second
	maxRequestBytes = 1 << 20          // for a request body
	maxLoginBytes   = 64 << 10         // for a login body; smaller because the client is not yet authenticated
	maxRuns         = 8                // commands from the console that may run concurrently
	readTimeout     = 10 * time.Second // for a whole request
	writeTimeout    = 10 * time.Second // for a response, or for each update in an event stream
	// evictionGrace is how long a new connection is protected from eviction, so that it can send its request during a
	// connection flood.
	evictionGrace = 20 * time.Millisecond
	idleTimeout   = time.Minute
	maxHeaderSize = 16 << 10
)

// Config holds the options for Start.
type Config struct {
	Network   network.Network
	Bind      string
	Port      int  // 0 disables the HTTP server; alerts still run
	PortGiven bool // if false, listen on any free port instead of Port
	MaxConns  int  // maximum open connections; at least 2

	Clock      *clock.Clock
	Table      *command.Table
	Topology   *topology.Store
	Peers      *peer.Network
	Admission  *admission.Controller
	Lease      *admission.Lease
	Loading    *admission.Loading
	Membership *control.Membership
	Samples    *stats.Sampler
	Denials    *auth.DenialLog // receives failed logins
	Settings   *config.Store
	Info       *info.Reporter
	Metrics    metrics.Options
	Live       *live.Service
	Importer   *upstream.Importer
	Watchdog   *watchdog.Watchdog
	Secret     nodeauth.Secret // signs login tokens; if zero, a random key is used
	Certs      *certs.Source   // enables HTTPS unless nil
	Log        *slog.Logger
	Disk       vfs.Disk // holds Dir
	Dir        string   // directory of the node's change log, or "" if the node has no log
	// StateDir is the directory in which the charts and events are kept across restarts, or "" if there is none.
	StateDir string

	// Authenticate checks the password of a client at remote ("ip:port"). It fails with auth.ErrWrongPass,
	// auth.ErrTooManyFailures or a LOADING error.
	Authenticate func(remote, name, password string) (*acl.User, reply.Error)
	// Connect opens a client connection to this node that is already authenticated as user. Its commands count in
	// the statistics only if metered is true.
	Connect func(user *acl.User, remote string, metered bool) (net.Conn, error)
	// OpenStore returns the store of the backup archive at a URL.
	OpenStore func(url string) (objectstore.Store, error)
	// Target returns the connection options for the commands that findings suggest.
	Target func() suggest.Target
	// UsersDifference returns the value of stats.Access.UsersDifference. It may read files.
	UsersDifference func() string
}

// scheme returns the scheme prefix of the console's URL.
func (cfg *Config) scheme() string {
	if cfg.Certs != nil {
		return "https://"
	}
	return "http://"
}

// Console is a node's running console server.
type Console struct {
	cfg     Config
	addr    *net.TCPAddr
	http    http.Server
	watcher *watcher
	metrics *metrics.Registry
	cancel  context.CancelFunc
	guard   guard
	runs    *runSlots
	probe   stopProbe
	// archiveReader has one slot, because reading a manifest can take much memory and time.
	archiveReader chan struct{}
	saved         chan struct{} // closed when the history has been saved for the last time
}

// Start starts the console, which runs until Stop is called. The port is bound when Start returns.
func Start(cfg Config) (*Console, error) {
	ctx, cancel := context.WithCancel(context.Background())
	c := &Console{cfg: cfg, watcher: newWatcher(&cfg), cancel: cancel, runs: newRunSlots()}
	c.metrics = metrics.NewRegistry(cfg.Metrics, c.watcher.alerts.active)
	go c.watcher.run(ctx)
	c.archiveReader, c.saved = make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(c.saved)
		if cfg.StateDir != "" {
			(&historyFile{
				dir: vfs.Dir(cfg.Disk, cfg.StateDir), clock: cfg.Clock, log: cfg.Log, history: &cfg.Samples.History,
				journal: &c.watcher.journal,
			}).run(ctx)
		}
	}()
	if cfg.Port == 0 {
		return c, nil
	}
	l, err := listen(&cfg)
	if err != nil {
		c.Stop()
		return nil, err
	}
	c.addr = l.Addr().(*net.TCPAddr)
	l = connlimit.New(cfg.MaxConns, evictionGrace).Listener(l)
	c.guard = guard{cfg.Clock, cfg.Table, cfg.Admission, cfg.Settings, cfg.Certs, cfg.Secret}
	if cfg.Certs != nil {
		l = tls.NewListener(l, &tls.Config{GetConfigForClient: c.guard.tlsConfigForClient})
	}
	c.http = http.Server{
		Handler:           reportPanics(cfg.Log, c.routes()),
		ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderSize,
		ReadTimeout: readTimeout, WriteTimeout: writeTimeout, ConnContext: withConn,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(cfg.Log.Handler(), slog.LevelDebug),
	}
	go func() {
		if err := c.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			cfg.Log.Error("console server stopped", "error", err)
		}
	}()
	return c, nil
}

func listen(cfg *Config) (net.Listener, error) {
	port := 0
	if cfg.PortGiven {
		port = cfg.Port
	}
	l, err := cfg.Network.Listen("tcp", net.JoinHostPort(cfg.Bind, strconv.Itoa(port)))
	if err != nil {
		return nil, fmt.Errorf("--console-port %d: %w; choose another port, or 0 to disable the console", port, err)
	}
	return l, nil
}

// Addr returns the console's address, or nil if the HTTP server is disabled.
func (c *Console) Addr() *net.TCPAddr { return c.addr }

// Metrics returns the node's metrics, which exist even if the HTTP server is disabled.
func (c *Console) Metrics() *metrics.Registry { return c.metrics }

// Stop stops the console. Call it before stopping the server that it monitors.
func (c *Console) Stop() {
	c.cancel()
	_ = c.http.Close() // the node is shutting down anyway
	<-c.watcher.done
	select {
	case <-c.saved:
	case <-time.After(lastSaveTimeout):
		c.cfg.Log.Warn("the console's latest history may be lost, because the disk is not responding")
	}
}

func (c *Console) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /health", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /ready", c.handleReady)
	mux.HandleFunc("GET /safe-to-stop", c.handleSafeToStop)
	scrape := bufferResponse(c.metrics.Handler())
	mux.Handle("GET /metrics", scrape)
	mux.Handle("GET /scrape", scrape) // redis_exporter's target parameter is ignored; the target is always this node
	mux.HandleFunc("POST /login", c.handleLogin)
	mux.Handle("GET /live", c.guard.requireViewer(c.handleLive))
	mux.Handle("GET /tail", c.guard.requireViewer(c.handleTail))
	mux.Handle("GET /view", c.guard.requireViewer(c.handleView))
	mux.Handle("GET /history", c.guard.requireViewer(c.handleHistory))
	mux.Handle("GET /commands", c.guard.requireViewer(c.handleCommands))
	mux.Handle("GET /log", c.guard.requireFullAccess(c.handleLog))
	mux.Handle("GET /audit", c.guard.requireFullAccess(c.handleAudit))
	mux.Handle("GET /archive", c.guard.requireFullAccess(c.handleArchive))
	mux.Handle("GET /key-patterns", c.guard.requireViewer(c.handleKeyPatterns))
	mux.Handle("GET /syntax", c.guard.requireViewer(c.handleSyntax))
	mux.Handle("GET /spanning", c.guard.requireViewer(c.handleSpanning))
	mux.Handle("GET /hot-keys", c.guard.requireViewer(c.handleHotKeys))
	mux.Handle("GET /settings",
		c.guard.requireViewer(func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, config.Describe()) }))
	mux.Handle("POST /run", c.guard.requireViewer(c.handleRun))
	mux.Handle("POST /keys/scan", c.keyHandler(scanKeys))
	mux.Handle("POST /keys/read", c.keyHandler(c.readKeys))
	mux.Handle("POST /keys/edit", c.keyHandler(c.editKey))
	mux.Handle("GET /", staticHandler())
	return c.guard.checkAccess(c.watcher.isConsoleOrigin, mux)
}

// handleReady reports whether this node is ready to receive client traffic.
func (c *Console) handleReady(w http.ResponseWriter, _ *http.Request) {
	stall, topo := c.cfg.Watchdog.Stall(), c.cfg.Topology.Load()
	switch loadingErr := c.cfg.Loading.Err(); {
	case loadingErr != "":
		http.Error(w, string(loadingErr), http.StatusServiceUnavailable)
	case stall.Description != "":
		http.Error(w, stall.Description, http.StatusServiceUnavailable)
	case c.cfg.Lease.Fenced():
		http.Error(w, "this node has lost quorum", http.StatusServiceUnavailable)
	case c.cfg.Admission.Limits().Superseded:
		http.Error(w, "this cluster's standby has been promoted", http.StatusServiceUnavailable)
	case topo.Self != 0 && topo.Quarantine.Member == topo.Self:
		http.Error(w, "this node is quarantined because it was slow", http.StatusServiceUnavailable)
	default:
		fmt.Fprintln(w, "ready")
	}
}

// now returns the node's wall-clock time.
func (c *Console) now() time.Time { return c.cfg.Clock.Now() }

// handleLive streams a view every second as server-sent events.
func (c *Console) handleLive(w http.ResponseWriter, r *http.Request) {
	views, unsubscribe := c.watcher.subscribe()
	defer unsubscribe()
	// Leave connections free for the other requests that the open tabs make.
	if c.watcher.viewerCount() > c.cfg.MaxConns/4 {
		http.Error(w, "too many console tabs are open on this node", http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	rc := http.NewResponseController(w)
	c.watcher.refreshReports(r.Context())
	for v := c.currentView(r); ; {
		// Authenticate again for each view, so that the stream ends if the token expires or the user loses access.
		user := c.guard.authenticate(r)
		if user == nil || !c.guard.mayView(user) {
			return
		}
		_ = rc.SetWriteDeadline(time.Now().Add(writeTimeout))
		v = redactView(nameScope(c.cfg.Table, user), v)
		if _, err := fmt.Fprintf(w, "data: %s\n\n", v); err != nil || rc.Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case v = <-views:
		}
	}
}

func (c *Console) currentView(r *http.Request) []byte {
	text, err := json.Marshal(c.watcher.currentView(r.Context()))
	if err != nil {
		return []byte("{}")
	}
	return text
}

// handleView sends a single view as JSON.
func (c *Console) handleView(w http.ResponseWriter, r *http.Request) {
	c.watcher.refreshReports(r.Context())
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(redactView(c.scopeOf(r), c.currentView(r))) // the client may have disconnected
}

// handleHistory sends the cluster-wide stats history at a resolution of ?step=1, 10 or 60 seconds. If ?node= is the
// number of a node, it sends only that node's. For a node that does not respond, it sends the last ten minutes at one
// second.
func (c *Console) handleHistory(w http.ResponseWriter, r *http.Request) {
	step, err := strconv.ParseInt(r.URL.Query().Get("step"), 10, 64)
	if err != nil || step != 1 && step != 10 && step != 60 {
		http.Error(w, "step must be 1, 10 or 60 seconds", http.StatusBadRequest)
		return
	}
	nodes := c.watcher.gather(r.Context(), step, 0)
	total := stats.Series{Step: step}
	for i := range nodes {
		if only := r.URL.Query().Get("node"); only == "" || only == strconv.Itoa(nodes[i].Number) {
			total.Add(&nodes[i].History)
		}
	}
	number, _ := strconv.ParseUint(r.URL.Query().Get("node"), 10, 16) // No member has the number 0.
	responded := slices.ContainsFunc(nodes, func(n stats.NodeReport) bool { return n.Number == int(number) })
	if m := c.cfg.Topology.Load().Member(topology.MemberNumber(number)); m != nil && !responded {
		total = c.watcher.lastMinutesOf(r.Context(), m.Name)
	}
	writeJSON(w, total)
}

// writeJSON sends v as JSON. It ignores write errors, because the client may have disconnected.
func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
}

// handleCommands sends the cluster-wide call count and latency of each command.
func (c *Console) handleCommands(w http.ResponseWriter, r *http.Request) {
	byName := map[string]*stats.Command{}
	nodes := c.watcher.gather(r.Context(), 1, c.now().Unix(), "COMMANDS")
	for i := range nodes {
		for _, command := range nodes[i].Commands {
			if sum := byName[command.Name]; sum != nil {
				sum.Add(&command)
			} else {
				byName[command.Name] = &command
			}
		}
	}
	writeJSON(w, struct {
		At       int64                     `json:"at"`
		Commands map[string]*stats.Command `json:"commands"`
	}{c.now().UnixMilli(), byName})
}

// handleHotKeys sends the most time-consuming keys between the Unix times ?from= and ?to=.
func (c *Console) handleHotKeys(w http.ResponseWriter, r *http.Request) {
	from, errFrom := strconv.ParseInt(r.URL.Query().Get("from"), 10, 64)
	to, errTo := strconv.ParseInt(r.URL.Query().Get("to"), 10, 64)
	if errFrom != nil || errTo != nil {
		http.Error(w, "from and to must be Unix times in seconds", http.StatusBadRequest)
		return
	}
	writeJSON(w,
		readableKeys(c.scopeOf(r), health.HotKeys(c.watcher.gather(r.Context(), 60, from, "UNTIL", fmt.Sprint(to)))))
}

// handleKeyPatterns sends the cluster-wide memory usage by key pattern. The result is partial while any node is still
// scanning its keys.
func (c *Console) handleKeyPatterns(w http.ResponseWriter, r *http.Request) {
	var patterns stats.Patterns
	sum, complete := stats.Survey{At: math.MaxInt64}, true
	topo := c.cfg.Topology.Load()
	missing := topo.Shards()
	for _, n := range c.watcher.gather(r.Context(), 1, c.now().Unix(), "PATTERNS") {
		if n.KeySurvey == nil {
			continue
		}
		missing -= topo.ShardCount(topology.MemberNumber(n.Number))
		sum.At, complete = min(sum.At, n.KeySurvey.At), complete && n.KeySurvey.At != 0
		sum.Seen += n.KeySurvey.Seen
		sum.Total += n.KeySurvey.Total
		patterns.Merge(n.KeySurvey.Patterns)
		for _, k := range n.KeySurvey.Largest {
			sum.Largest.Add([]byte(k.Name), k.Bytes)
		}
	}
	if !complete {
		sum.At = 0
	}
	sum.Patterns = filterReadable(c.scopeOf(r), patterns.List(), func(p stats.Pattern) string { return p.Name })
	sum.Largest = filterReadable(c.scopeOf(r), sum.Largest, func(k stats.KeySize) string { return k.Name })
	writeJSON(w, struct {
		stats.Survey
		MissingShards int `json:"missing_shards"` // those whose primaries have not responded
	}{sum, missing})
}

// logDays is how many days of logs the console shows.
const logDays = 7

// logEntry is a line of a node's log, or a cluster event.
type logEntry struct {
	Node string `json:"node"` // empty for a cluster event
	stats.LogLine
}

// nameOf returns the name of the node that has made a report.
func (c *Console) nameOf(n *stats.NodeReport) string {
	if m := c.cfg.Topology.Load().Member(topology.MemberNumber(n.Number)); m != nil {
		return m.Name
	}
	return strconv.Itoa(n.Number)
}

// handleLog sends the logs of all nodes and the cluster events, newest first.
func (c *Console) handleLog(w http.ResponseWriter, r *http.Request) {
	list := []logEntry{}
	for _, n := range c.watcher.gather(r.Context(), 60, c.now().AddDate(0, 0, -logDays).Unix(), "LOG") {
		c.watcher.storeDataEvents(&n)
		for _, line := range n.Log {
			list = append(list, logEntry{c.nameOf(&n), line})
		}
	}
	for _, e := range c.watcher.allEvents() {
		list = append(list, logEntry{LogLine: stats.LogLine{At: e.At, Message: e.Message}})
	}
	slices.SortStableFunc(list, func(a, b logEntry) int { return cmp.Compare(b.At, a.At) })
	writeJSON(w, list)
}
