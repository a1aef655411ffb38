package upstream

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// If the source refuses PSYNC, each link has a scanner instead of a replication stream. The scanner assembles an RDB
// file with SCAN and DUMP, which is verified and loaded like a master's snapshot. It then copies each key again that a
// keyspace notification names (notifications.go).
//
// That keeps the cluster close to the source, but guarantees nothing: notifications can be lost, and some changes send
// none. Correctness rests on the comparison before the switch, which also repairs what it finds (scan_check.go).

const (
	// One round trip requests at most maxDumpKeys values. It requests fewer if the previous one has shown that they
	// would exceed targetDumpBytes, because the source holds all replies in its memory.
	maxDumpKeys     = 256
	targetDumpBytes = 4 << 20
	// The scanner pauses between rounds for copyInterval, and for one more second per maxCopyRate bytes that it has
	// copied. DUMP blocks the source, and a large key that changes all the time is copied in every round.
	copyInterval = 100 * time.Millisecond
	maxCopyRate  = 16 << 20
)

// permissionAdvice is added to an error about a command that the source has refused.
const permissionAdvice = "without PSYNC, the source's user needs the ACL rules `~* &* +@read +@connection " +
	"+@transaction +info +select +psubscribe +subscribe +function|list`, from Valkey 9.1 on `alldbs`, and for " +
	"vector sets `+vcard +vrange +vemb +vgetattr`; otherwise import an RDB file"

// scanner copies the keys of one master with ordinary commands.
type scanner struct {
	*masterLink
	changes  changedKeys
	identity *masterIdentity

	// These fields are set when the scanner first connects.
	relativeTTL bool // the master is older than Redis 7.0 and reports only relative TTLs
	fieldExpiry bool // the master's hash fields can expire

	// copying is held from reading a key at the source until it has been stored, so that an older value never replaces
	// a newer one. After the snapshot has been loaded, it also guards the applier and dumpKeys.
	copying  sync.Mutex
	dumpKeys int // the number of values to request in the next round trip
}

// dumpedKey is a key as the source had it at one time.
type dumpedKey struct {
	name    string
	payload []byte // the reply to DUMP, or nil if the key does not exist
	expiry  int64  // Unix milliseconds, or 0
}

// receive subscribes to the master's notifications, and then stages and verifies all of its keys.
func (s *scanner) receive() (err error) {
	defer func() { err = fatalIfRefused(err) }()
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	if s.staged, err = newStagedData(s.job); err != nil {
		return err
	}
	conn, err := s.connect(ctx)
	if err != nil {
		return err
	}
	if err := s.checkPermissions(conn); err != nil {
		return err
	}
	libraries, err := s.readLibraries(conn)
	if err != nil {
		return err
	}
	if err := s.staged.readIndexes(conn, s.job.Settings); err != nil {
		return err
	}
	if err := s.startListening(); err != nil {
		return err
	}
	if err := s.writeSnapshot(conn); err != nil {
		return err
	}
	_, err = s.staged.verify(s.addr, s.staged.replay(), nil)
	s.staged.libraries = []sourceLibraries{libraries}
	return err
}

// fatalIfRefused marks an error as fatal if the source lacks or forbids a command.
func fatalIfRefused(err error) error {
	if isRefusal(err) {
		return fatalError{fmt.Errorf("%w; %s", err, permissionAdvice)}
	}
	return err
}

// checkPermissions tries the commands that are not needed until the comparison, so that a missing permission is
// reported before any data has been replaced, and not while the application is stopped.
func (s *scanner) checkPermissions(conn *checkConn) error {
	if _, err := s.readCounters(conn); errors.Is(err, errNotMaster) && s.layout == nil {
		return fatalError{err}
	} else if err != nil {
		return err
	}
	if _, err := conn.doGroups([][]request{{{"PING"}, {"MULTI"}, {"EXEC"}}}); err != nil {
		return err
	}
	requests := []request{{"PEXPIRETIME", ""}, {"HPEXPIRETIME", "", "FIELDS", "1", ""}, {"DUMP", ""}}
	for db := keyspace.Databases - 1; db >= 0; db-- { // This order leaves database 0 selected.
		requests = append(requests, request{"SELECT", strconv.Itoa(db)})
	}
	for kind := probeKey; kind <= probePending; kind++ {
		requests = append(requests, probe{kind: kind}.sourceRequests(true)...)
	}
	replies, err := conn.do(requests...)
	if err != nil {
		return err
	}
	s.relativeTTL, s.fieldExpiry = isUnknownCommand(replies[0]), !isUnknownCommand(replies[1])
	for i, v := range replies {
		// Other errors are expected, because the key and the arguments are arbitrary.
		if hasErrorPrefix(v, "NOPERM") && (requests[i][0] == "SELECT" || strings.Contains(string(v.Text), "to run")) {
			return conn.failure(requests[i], v)
		}
	}
	return nil
}

// tryProbes runs each kind of probe that a check needs for a key, and returns an error if the master refuses one.
func (s *scanner) tryProbes(conn *checkConn, key string) error {
	tried := map[probeKind]bool{}
	for queue := []probe{{kind: probeKey, key: key}}; len(queue) > 0; queue = queue[1:] {
		if p := queue[0]; !tried[p.kind] {
			tried[p.kind] = true
			replies, err := conn.doGroups([][]request{p.sourceRequests(s.relativeTTL)})
			if err != nil {
				return err
			}
			queue = append(queue, p.next(replies[0], s.fieldExpiry)...)
		}
	}
	return nil
}

// databases returns the numbers of the databases that have keys, according to a reply to INFO.
func (s *scanner) databases(info map[string]string) (numbers []int, err error) {
	for name := range info {
		digits, ok := strings.CutPrefix(name, "db")
		switch db, parseErr := strconv.Atoi(digits); {
		case !ok || parseErr != nil:
		case db >= keyspace.Databases:
			return nil, fatalError{fmt.Errorf("%s has keys in database %d: %s", s.addr, db, databaseAdvice)}
		default:
			numbers = append(numbers, db)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// writeSnapshot writes the master's keys to the staged file, in the RDB format.
func (s *scanner) writeSnapshot(conn *checkConn) error {
	info, err := conn.doOne(request{"INFO", "keyspace"})
	if err != nil {
		return err
	}
	databases, err := s.databases(parseInfo(string(info.Text)))
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(s.staged.file, targetDumpBytes)
	file := rdb.NewPayloadWriter(out)
	for _, db := range databases {
		if err := s.writeDatabase(conn, db, file); err != nil {
			return err
		}
	}
	if err := cmp.Or(file.Close(), out.Flush()); err != nil {
		return fatalError{fmt.Errorf("cannot stage the keys of %s: %w", s.addr, err)}
	}
	return nil
}

// writeDatabase adds the keys of one database to file. It also makes sure that a check can read each of their types.
func (s *scanner) writeDatabase(conn *checkConn, db int, file *rdb.PayloadWriter) error {
	type format struct {
		rdbType byte
		module  string
	}
	examples := map[format]string{} // a key of each format
	write := func(keys []dumpedKey) error {
		s.job.updateStatus(func(st *Status) { st.Scanned += int64(len(keys)) })
		for _, k := range keys {
			if k.payload == nil {
				continue
			}
			if err := file.Add(db, k.name, k.expiry, k.payload); err != nil {
				return fatalError{fmt.Errorf("cannot stage %.100q of %s: %w", k.name, s.addr, err)}
			}
			examples[format{k.payload[0], k.moduleType()}] = k.name
		}
		return nil
	}
	if err := conn.selectDB(db); err != nil {
		return err
	}
	err := conn.scan(func(page []probe) error {
		page = slices.DeleteFunc(page, func(p probe) bool { return s.skipUnownedKey([]byte(p.key)) })
		return s.dump(conn, keysOf(page), write)
	})
	if err != nil {
		return err
	}
	for _, key := range examples {
		if err := s.tryProbes(conn, key); err != nil {
			return err
		}
	}
	return nil
}

// keysOf returns the keys of the probes.
func keysOf(probes []probe) (keys []string) {
	for _, p := range probes {
		keys = append(keys, p.key)
	}
	return keys
}

// dumpRequests returns the commands that read a key for parseDump.
func (s *scanner) dumpRequests(key string) []request {
	if s.relativeTTL {
		return []request{{"DUMP", key}, {"PTTL", key}}
	}
	return []request{{"DUMP", key}, {"PEXPIRETIME", key}}
}

func (s *scanner) parseDump(key string, payload, expiry client.Value) dumpedKey {
	const noKey, noExpiry = -2, -1
	switch at := replyInt(expiry); {
	case payload.Nil || at == noKey:
		return dumpedKey{name: key}
	case at == noExpiry:
		return dumpedKey{key, payload.Text, 0}
	case s.relativeTTL:
		return dumpedKey{key, payload.Text, s.job.Server.Clock.UnixMilli() + at}
	default:
		return dumpedKey{key, payload.Text, at}
	}
}

// dump reads keys from the connection's selected database, and passes them to store in groups of about
// targetDumpBytes. The connection is unusable after an error.
func (s *scanner) dump(conn *checkConn, keys []string, store func([]dumpedKey) error) error {
	for len(keys) > 0 {
		batch := keys[:min(len(keys), s.dumpKeys)]
		keys = keys[len(batch):]
		var requests []request
		for _, key := range batch {
			requests = append(requests, s.dumpRequests(key)...)
		}
		var group []dumpedKey
		var payload client.Value
		total, stored := 0, 0 // bytes
		err := conn.pipeline(requests, func(i int, v client.Value) (err error) {
			if v.Kind == client.Error {
				return conn.failure(requests[i], v)
			}
			if i%2 == 0 {
				payload, total = v, total+len(v.Text)
				return nil
			}
			group = append(group, s.parseDump(batch[i/2], payload, v))
			if total-stored >= targetDumpBytes || i == len(requests)-1 {
				err, group, stored = store(group), nil, total
			}
			return err
		})
		if errors.Is(err, reply.ErrProtocol) {
			return fatalError{fmt.Errorf("%w; if a value is that large, raise proto-max-bulk-len on the cluster", err)}
		} else if err != nil {
			return err
		}
		s.dumpKeys = max(1, min(maxDumpKeys, 2*s.dumpKeys, len(batch)*targetDumpBytes/max(total, 1)))
	}
	return nil
}

// run copies the keys that change, reconnecting as needed, until the attempt ends.
func (s *scanner) run() error {
	s.staged.close()
	for pause := phases.MinRetryDelay; ; pause = min(2*pause, phases.MaxRetryDelay) {
		err := fatalIfRefused(s.connectAndFollow())
		if errors.As(err, &fatalError{}) {
			return err
		}
		if err := sleep(s.ctx, pause); err != nil {
			return err
		}
	}
}

// connectAndFollow keeps the link up for as long as one connection works, and returns the reason why it ended.
func (s *scanner) connectAndFollow() error {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	conn, err := s.connect(ctx)
	if err == nil {
		err = s.checkMaster(conn)
	}
	if err == nil {
		s.reportState(nil)
		err = s.follow(conn)
	}
	if s.ctx.Err() == nil {
		s.reportState(err)
	}
	return err
}

// follow copies the keys that change, in rounds, until an error occurs.
func (s *scanner) follow(conn *checkConn) error {
	for {
		s.job.updateStatus(s.describeNotifications)
		if err := s.checkMaster(conn); err != nil {
			return err
		}
		changed := s.changes.take()
		bytes, err := s.copyChanged(conn, changed)
		if err != nil {
			s.changes.putBack(changed)
			return err
		}
		if err := sleep(s.ctx, copyInterval+time.Duration(bytes)*time.Second/maxCopyRate); err != nil {
			return err
		}
	}
}

// copyChanged copies the given keys of each database, and returns the size of their values.
func (s *scanner) copyChanged(conn *checkConn, changed [keyspace.Databases][]string) (bytes int, err error) {
	for db, keys := range changed {
		if len(keys) == 0 {
			continue
		}
		if err := conn.selectDB(db); err != nil {
			return 0, err
		}
		for batch := range slices.Chunk(keys, maxDumpKeys) { // A check gets its turn between the batches.
			n, err := s.copyKeys(conn, db, batch)
			if err != nil && !errors.Is(err, errNoRoom) {
				return 0, err
			}
			bytes += n
			s.job.updateStatus(func(st *Status) { st.Applied += int64(len(batch)) })
		}
	}
	return bytes, nil
}

// copyKeys gives keys the values that they now have at the source, and returns the size of those values. The
// connection must have selected db. After errNoRoom, the connection is still usable and all deletions have been made.
func (s *scanner) copyKeys(conn *checkConn, db int, keys []string) (bytes int, err error) {
	s.copying.Lock()
	defer s.copying.Unlock()
	series, bytes, err := s.copyValues(conn, db, keys)
	if err != nil {
		return bytes, err
	}
	more, err := s.copyRules(conn, db, series)
	return bytes + more, err
}

// copyValues is copyKeys without the rules of time series, whose keys it returns. The caller must hold s.copying.
func (s *scanner) copyValues(conn *checkConn, db int, keys []string) (series []string, bytes int, err error) {
	var noRoom error
	err = s.dump(conn, keys, func(group []dumpedKey) error {
		for _, k := range group {
			bytes += len(k.payload)
			if k.isSeries() {
				series = append(series, k.name)
			}
		}
		if err := s.store(db, group...); !errors.Is(err, errNoRoom) {
			return err
		}
		noRoom = errNoRoom
		return nil
	})
	return series, bytes, cmp.Or(err, noRoom)
}

// store replaces or deletes keys in the cluster. If a value does not fit, its key is unchanged and store returns
// errNoRoom. Any other failure ends the attempt. The caller must hold s.copying.
func (s *scanner) store(db int, keys ...dumpedKey) error {
	if err := s.job.awaitActive(s.ctx); err != nil {
		return err
	}
	commands := feed.AppendCommand(nil, "SELECT", []byte(strconv.Itoa(db)))
	for _, k := range keys {
		if k.payload == nil {
			commands = feed.AppendCommand(commands, "DEL", []byte(k.name))
		} else {
			commands = feed.AppendCommand(commands, "RESTORE", []byte(k.name), []byte(itoa(k.expiry)), k.payload,
				[]byte("REPLACE"), []byte("ABSTTL"))
		}
	}
	err := s.recordIfFull(s.applier.run(commands, 1+len(keys), false))
	if err != nil && !errors.Is(err, errNoRoom) {
		s.cancel(err)
	}
	return err
}

// readLibraries reads and compiles the master's function libraries. A server before Redis 7.0 has none.
func (s *scanner) readLibraries(conn *checkConn) (sourceLibraries, error) {
	list, err := conn.doOne(probe{kind: probeLibraries}.sourceRequests(s.relativeTTL)[0])
	if err != nil {
		return sourceLibraries{}, err
	}
	if isUnknownCommand(list) {
		info, err := conn.doOne(request{"INFO", "memory"})
		if err != nil {
			return sourceLibraries{}, err
		}
		if n := parseInfo(string(info.Text))["number_of_libraries"]; n != "" && n != "0" {
			return sourceLibraries{}, fatalError{fmt.Errorf("%s has function libraries, but no FUNCTION command with "+
				"which to read them; allow that command, or import an RDB file", s.addr)}
		}
	}
	set, err := s.job.compileLibraries(libraryCodes([]client.Value{list}))
	return sourceLibraries{s.addr, set}, err
}
