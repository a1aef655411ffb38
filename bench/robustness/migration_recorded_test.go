package robustness

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

var recordModules = flag.Bool("migration.record", false,
	"record the sources in testdata from Redis with the modules in "+target.ModulesEnv)

// fullSync is the request whose reply is a snapshot, followed by the stream of later writes.
const fullSync = "PSYNC ? -1"

// TestImportOfModules imports and checks the recorded data of a server with RedisJSON and RedisBloom.
func TestImportOfModules(t *testing.T) {
	t.Parallel()
	source := loadRecording(t, "modules_source.txt", func(addr string) {
		writeModules(t, addr, moduleValues)
		fillSingleObservations(t, addr)
	}, func(addr string) {
		writeModules(t, addr, moduleWrites+"|"+singleObservationWrites)
		copyFilter(t, addr, "BF", "bloom")
	})
	node, addr := startNode(t).Addr, source.listen("")
	if out := troupeImport(t, node, 0, "top-k lists", "redis://"+addr, "--yes"); strings.Contains(out, "settings") {
		t.Errorf("equal settings caused a warning:\n%s", out)
	}
	troupeImport(t, node, 0, "Warning: 1 of", "check")
	troupeImport(t, node, 0, "single:reloaded", "check")
	got, want := readModules(t, node), readModules(t, addr)
	for _, key := range []string{"single:before", "single:during", "single:reloaded"} { // Redis cannot rank these.
		delete(got, key)
		delete(want, key)
	}
	expectEntries(t, "live import", got, want)
	troupeImport(t, node, 0, "", "stop", "--yes")

	troupeImport(t, node, 0, "", "redis://"+source.listen("TOPK.INCRBY topk a 100"), "--yes")
	eventually(t, "the extra write", func() bool {
		return strings.Contains(quoteReply(mustDoAt(t, node, "TOPK.COUNT", "topk", "a")), "109")
	})
	troupeImport(t, node, 0, "is a top-k list with other items or counts", "check")
	troupeImport(t, node, 0, "Switched", "switch")

	// The changes to the cuckoo filter, the sketch and the digest leave their totals as they were.
	addr = source.listen("JSON.NUMINCRBY doc $.f 0.000001|BF.ADD bloom z|DEL topk|TOPK.RESERVE topk 4|" +
		"DEL cuckoo:default|CF.ADD cuckoo:default z|DEL cms|CMS.INITBYDIM cms 20 3|CMS.INCRBY cms a 7 b 5|" +
		"TDIGEST.RESET digest|TDIGEST.ADD digest 1 3 40|SET extra 1")
	runLines(t, node, "CONFIG SET bf-error-rate 0.02")
	troupeImport(t, node, 0, "`CONFIG SET bf-error-rate 0.01`", "redis://"+addr, "--yes")
	awaitReply(t, node, "1", "EXISTS", "extra")
	out := troupeImport(t, node, 1, "8 keys in", "check")
	for _, key := range strings.Fields("doc bloom bloom:default topk cuckoo:default cms digest extra") {
		if !strings.Contains(out, `"`+key+`"`) {
			t.Errorf("the check did not report %s:\n%s", key, out)
		}
	}
}

// TestImportOfSeriesNamedLikeOptions checks the time series that TS.RANGE cannot read in Redis.
func TestImportOfSeriesNamedLikeOptions(t *testing.T) {
	t.Parallel()
	source := loadRecording(t, "series_names_source.txt", func(addr string) {
		writeModules(t, addr, "TS.CREATE latest|TS.CREATE count|TS.CREATERULE count latest AGGREGATION sum 10")
		for _, key := range strings.Fields("count Align aggregation filter_by_ts filter_by_value") {
			writeModules(t, addr, "TS.ADD "+key+" 1 1")
		}
	}, func(string) {})
	node := startNode(t).Addr
	troupeImport(t, node, 0, "", "redis://"+source.listen(""), "--yes")
	troupeImport(t, node, 0, "are equal", "check")
	troupeImport(t, node, 0, "earlier samples were not compared", "check")
	troupeImport(t, node, 0, "", "stop", "--yes")

	troupeImport(t, node, 0, "", "redis://"+source.listen("TS.ADD count 2 777"), "--yes")
	awaitReply(t, node, "777", "TS.GET", "count")
	troupeImport(t, node, 1, `"count"`, "check")
	troupeImport(t, node, 0, "", "stop", "--yes")
}

// A recording stands in for a server whose data no longer changes, so that each request always has the same reply. No
// package has the modules, so most machines cannot run that server.
type recording struct {
	t       *testing.T
	path    string // of a file that has a quoted request and its quoted reply on each line
	mu      sync.Mutex
	replies map[string]string // in RESP, by the words of the request
	server  *client.Conn      // answers new requests; nil without -migration.record
}

// loadRecording reads a file in testdata, or starts to record it. before and after are as for recordFullSync.
func loadRecording(t *testing.T, file string, before, after func(addr string)) *recording {
	r := &recording{t: t, path: filepath.Join("testdata", file), replies: map[string]string{}}
	if *recordModules {
		addr := target.StartRedis8WithModules(t, "--repl-diskless-sync", "no", "--repl-ping-replica-period", "999").Addr
		r.replies[fullSync], r.server = recordFullSync(t, addr, before, after), dial(t, addr)
		t.Cleanup(r.save)
		return r
	}
	text, err := os.ReadFile(r.path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		var request, reply string
		if _, err := fmt.Sscanf(line, "%q %q", &request, &reply); err != nil {
			t.Fatal(err)
		}
		r.replies[request] = reply
	}
	return r
}

// recordFullSync writes to a server before and after its snapshot, and returns the bytes that it sends to a replica.
func recordFullSync(t *testing.T, addr string, before, after func(addr string)) string {
	before(addr)
	received := captureReplication(t, addr)
	after(addr)
	runLines(t, addr, "SET last write")
	eventually(t, "the stream", func() bool { return strings.HasSuffix(received.String(), "write\r\n") })
	return received.String()
}

// captureReplication starts a full sync, and waits for the snapshot to begin. The buffer receives all that is sent.
func captureReplication(t *testing.T, addr string) *lockedBuffer {
	socket, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	received := &lockedBuffer{}
	go func() { _, _ = io.Copy(received, socket) }()
	fmt.Fprint(socket, fullSync, "\r\n")
	eventually(t, "the snapshot", func() bool { return strings.Contains(received.String(), "REDIS") })
	return received
}

func (r *recording) save() {
	r.mu.Lock()
	defer r.mu.Unlock()
	var text []byte
	for _, request := range slices.Sorted(maps.Keys(r.replies)) {
		text = fmt.Appendf(text, "%q %+q\n", request, r.replies[request])
	}
	if err := os.WriteFile(r.path, text, 0o644); err != nil {
		r.t.Error(err)
	}
}

// listen serves the recording and returns its address. The replication stream ends with extraWrites, which the other
// replies do not reflect.
func (r *recording) listen(extraWrites string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { l.Close() })
	var extra []byte
	for _, args := range splitCommands(extraWrites) {
		extra = client.AppendCommand(extra, args...)
	}
	go func() {
		for socket, err := l.Accept(); err == nil; socket, err = l.Accept() {
			go r.serve(socket, string(extra))
		}
	}()
	return l.Addr().String()
}

func (r *recording) serve(socket net.Conn, extra string) {
	defer socket.Close()
	conn := client.NewConn(socket)
	var queued []string // the replies for EXEC; nil outside a transaction
	for v, err := conn.Read(syncTimeout); err == nil; v, err = conn.Read(syncTimeout) {
		var args []string
		for _, arg := range v.Elems {
			args = append(args, string(arg.Text))
		}
		switch {
		case args[0] == "PSYNC":
			fmt.Fprint(socket, r.reply(args), extra)
			_, _ = io.Copy(io.Discard, socket) // Acknowledgements have no reply.
		case args[0] == "MULTI":
			queued = []string{}
			fmt.Fprint(socket, "+OK\r\n")
		case args[0] == "EXEC":
			fmt.Fprintf(socket, "*%d\r\n%s", len(queued), strings.Join(queued, ""))
			queued = nil
		case queued != nil:
			queued = append(queued, r.reply(args))
			fmt.Fprint(socket, "+QUEUED\r\n")
		case args[0] == "SELECT":
			fmt.Fprint(socket, "-ERR the recording has only one database\r\n")
		default:
			fmt.Fprint(socket, r.reply(args))
		}
	}
}

// recordedInfo matches the lines of INFO that the import needs. Most others describe the machine.
var recordedInfo = regexp.MustCompile(`(?m)^(redis_version|role|master_repl|db0|cmdstat_topk|cmdstat_ts).*\n`)

func (r *recording) reply(args []string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	request := strings.Join(args, " ")
	if reply, ok := r.replies[request]; ok {
		return reply
	}
	if r.server == nil {
		return fmt.Sprintf("-ERR %q has not been recorded; use -migration.record\r\n", request)
	}
	v, err := r.server.Do(waitTimeout, args...)
	if err != nil {
		return fmt.Sprintf("-ERR %v\r\n", err)
	}
	if args[0] == "INFO" {
		v.Text = slices.Concat(recordedInfo.FindAll(v.Text, -1)...)
	}
	r.replies[request] = string(appendReply(nil, v))
	return r.replies[request]
}

// appendReply encodes a reply in RESP2.
func appendReply(dst []byte, v client.Value) []byte {
	switch {
	case v.Nil:
		return fmt.Appendf(dst, "%c-1\r\n", v.Kind)
	case v.Kind == client.Bulk:
		return fmt.Appendf(dst, "$%d\r\n%s\r\n", len(v.Text), v.Text)
	case v.Kind != client.Array:
		return fmt.Appendf(dst, "%c%s\r\n", v.Kind, v.Text)
	}
	dst = fmt.Appendf(dst, "*%d\r\n", len(v.Elems))
	for _, e := range v.Elems {
		dst = appendReply(dst, e)
	}
	return dst
}
