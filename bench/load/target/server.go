package target

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Sources of a server's CPU time and memory measurements.
const (
	SourceKernel = "kernel" // /proc on this machine
	SourceInfo   = "info"   // the server's own INFO
	SourceNone   = "none"   // neither is available
)

// Server is a server under load. It provides the server's CPU time and memory usage.
type Server struct {
	Endpoint
	Version string // product and version, such as "redis 7.0.15"
	PID     int    // 0 unless the process is on this machine
	Source  string // one of the Source constants

	control *controlConn
	proc    process
	id      string // run_id from INFO, which identifies the process; may be empty
	replica bool   // a read-only replica of another server
}

// Attach connects to the server at e. If pid is 0, it detects the process ID.
func Attach(ctx context.Context, e Endpoint, pid int) (*Server, error) {
	control, err := e.control(ctx)
	if err != nil {
		return nil, err
	}
	s := &Server{Endpoint: e, control: control}
	if err := s.identify(pid); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close closes the control connection.
func (s *Server) Close() { s.control.conn.Close() }

// troupeVersionPrefix is the prefix of Server.Version for a Troupe node.
const troupeVersionPrefix = "troupe "

func (s *Server) identify(pid int) error {
	_, err := s.control.do("PING")
	if err != nil && strings.HasPrefix(err.Error(), "NOAUTH") {
		return fmt.Errorf("%s requires a password; set --pass", s.Addr)
	}
	if err != nil {
		return fmt.Errorf("%s did not respond to PING: %w", s.Addr, err)
	}
	info, err := s.info()
	if err != nil {
		return err
	}
	s.Version = strings.TrimSpace("redis " + info["redis_version"])
	// A Redis fork such as Valkey reports its own version in <server_name>_version.
	if product := info["server_name"]; info[product+"_version"] != "" {
		s.Version = product + " " + info[product+"_version"]
	}
	if v := info["troupe_version"]; v != "" {
		s.Version = troupeVersionPrefix + v
	}
	s.id, s.replica = info["run_id"], info["role"] == "slave"
	if pid != 0 {
		return s.usePID(pid)
	}
	host, port, err := net.SplitHostPort(s.Addr)
	if err != nil {
		return fmt.Errorf("address %q: %w", s.Addr, err)
	}
	reportedPID, err := strconv.Atoi(info["process_id"])
	if err == nil && isLocalHost(host) && procOf(reportedPID).listensOn(port) {
		return s.usePID(reportedPID)
	}
	s.Source = SourceNone
	if info["used_cpu_user"] != "" {
		s.Source = SourceInfo
	}
	return nil
}

func (s *Server) usePID(pid int) error {
	p := procOf(pid)
	if _, err := p.cpu(); err != nil {
		return fmt.Errorf("cannot measure process %d: %w; set --target-pid to the ID of the server on this machine, "+
			"or omit it", pid, err)
	}
	s.PID, s.proc, s.Source = pid, p, SourceKernel
	return nil
}

func procOf(pid int) process {
	return process{dir: filepath.Join("/proc", strconv.Itoa(pid))}
}

// info returns the fields of the given INFO sections, or of the default ones.
func (s *Server) info(sections ...string) (map[string]string, error) {
	text, err := s.control.do(append([]string{"INFO"}, sections...)...)
	if err != nil {
		return nil, fmt.Errorf("INFO at %s: %w", s.Addr, err)
	}
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields, nil
}

// InfoCount returns an integer field of INFO.
func (s *Server) InfoCount(field string) (int64, error) {
	info, err := s.info("everything")
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(info[field], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s in INFO at %s: %w", field, s.Addr, err)
	}
	return n, nil
}

// Keys returns the number of keys in the server's database 0.
func (s *Server) Keys() (int64, error) {
	text, err := s.control.do("DBSIZE")
	if err != nil {
		return 0, fmt.Errorf("DBSIZE at %s: %w", s.Addr, err)
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("DBSIZE at %s: %w", s.Addr, err)
	}
	return n, nil
}

// Flush deletes all data on the server.
func (s *Server) Flush() error {
	if _, err := s.control.do("FLUSHALL"); err != nil {
		return fmt.Errorf("FLUSHALL at %s: %w", s.Addr, err)
	}
	return nil
}

// Ping sends a PING on a new connection.
func (s *Server) Ping(ctx context.Context) error {
	c, err := s.Endpoint.control(ctx)
	if err != nil {
		return err
	}
	defer c.conn.Close()
	_, err = c.do("PING")
	return err
}

// RoundTrip returns the median latency of a few PING commands.
func (s *Server) RoundTrip() (time.Duration, error) {
	const samples = 31
	took := make([]time.Duration, samples)
	for i := range took {
		begin := time.Now()
		if _, err := s.control.do("PING"); err != nil {
			return 0, fmt.Errorf("measuring the round trip to %s: %w", s.Addr, err)
		}
		took[i] = time.Since(begin)
	}
	slices.Sort(took)
	return took[samples/2], nil
}

// Meter is a reading of a server's CPU time.
type Meter struct {
	kernel cpuSample
	info   time.Duration
}

// Meter reads the server's CPU time. Pass two readings to CPU to get the time used between them.
func (s *Server) Meter() (Meter, error) {
	switch s.Source {
	case SourceKernel:
		sample, err := s.proc.cpu()
		return Meter{kernel: sample}, err
	case SourceInfo:
		info, err := s.info()
		if err != nil {
			return Meter{}, err
		}
		used, err := infoCPU(info)
		return Meter{info: used}, err
	}
	return Meter{}, nil
}

// CPU returns the server's user and system CPU time between two readings. It returns 0 if Source is SourceNone.
func (s *Server) CPU(from, to Meter) time.Duration {
	if s.Source == SourceKernel {
		return to.kernel.since(from.kernel)
	}
	return to.info - from.info
}

func infoCPU(info map[string]string) (time.Duration, error) {
	total := 0.0
	for _, field := range []string{"used_cpu_sys", "used_cpu_user"} {
		seconds, err := strconv.ParseFloat(info[field], 64)
		if err != nil {
			return 0, fmt.Errorf("INFO's %s: %w", field, err)
		}
		total += seconds
	}
	return time.Duration(total * float64(time.Second)), nil
}

// Memory returns the server's resident memory, or zeros if it is unknown.
func (s *Server) Memory() (Memory, error) {
	if s.Source == SourceKernel {
		return s.proc.memory()
	}
	info, err := s.info()
	if err != nil {
		return Memory{}, err
	}
	rss, err := strconv.ParseInt(info["used_memory_rss"], 10, 64)
	if err != nil {
		return Memory{}, nil
	}
	return Memory{RSS: rss}, nil
}

// OwnCPU returns the CPU time used by the benchmark process itself, or 0 on systems without /proc.
func OwnCPU() time.Duration {
	line, err := os.ReadFile("/proc/self/stat")
	if err != nil {
		return 0
	}
	t, err := parseStat(line)
	if err != nil {
		return 0
	}
	return t
}
