package wire

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// Request is a command that is forwarded to another node. It has a single key, unless it is decoded by ParseCall.
type Request struct {
	Cmd   *command.Info
	DB    int
	Proto uint8
	Epoch uint64 // the shard's epoch as known to the sender
	Slot  uint16
	Args  [][]byte
	// Client describes the sender; see engine.Request.Client.
	Client engine.Client
	// User is the name of the user whose ACL rules the call must obey. If it is nil, the call is unrestricted.
	User []byte
	// Limits is engine.Normal or engine.Probation. For a command whose route is RouteSaga, it can be engine.Unlimited.
	Limits engine.LimitClass
	// Burst is the zero value unless the client pipelines its requests.
	Burst Burst
	// Ordered means that the request may run only if all earlier requests of its burst on this connection have run.
	Ordered bool
	// Queue and Watches describe a transaction if Cmd is command.ExecName, and are empty otherwise.
	Queue   []command.Queued
	Watches []command.Watch
	// Readers is the number of clients' reads that the request stands for, or 0 if it is not a combined read.
	Readers uint16
	// Seed determines the random choices of a script. It is sent only for commands whose route is RouteSaga.
	Seed uint64
	// Waiter, if not 0, allows a blocking call to wait on the receiving node. It is the ID that the call's waiter gets
	// when the sender takes it over; see Blocked.
	Waiter engine.SagaID
	// Grant, if not 0, means that a blocked call accepts the key that has been offered to the waiter with this ID.
	Grant engine.SagaID
}

// Burst identifies a group of pipelined requests, which one client sends together without waiting for replies. It is
// the part of one of the router's waves that goes to one node. Number is the number of that wave, and starts at 1.
type Burst struct{ Client, Number uint64 }

// Flags that share a byte with the RESP version.
const (
	inBurst     = 4 // the Burst follows
	onProbation = 8
)

// Further flags in that byte. If any of them is set, the client's ID follows.
const (
	clientTracks  = 16
	clientNoLoop  = 32
	clientNoTouch = 64
	clientUser    = 128 // the user name follows as well
	clientFlags   = clientTracks | clientNoLoop | clientNoTouch | clientUser
)

// hasReaders is a flag that shares a byte with the database. If it is set, the request ends with Readers, in two bytes
// so that SetReaders can change it.
const hasReaders = 128

// Further flags in that byte stand for the fields of engine.Client with the same names.
const (
	hidesExpired = 64
	unmetered    = 32
)

// SetReaders changes Readers in the request with which b ends. The field must not have been 0.
func SetReaders(b []byte, n uint16) { binary.LittleEndian.PutUint16(b[len(b)-2:], n) }

// AppendRequest appends the encoding of r to dst.
func AppendRequest(dst []byte, r *Request) []byte {
	dst = binary.AppendUvarint(dst, uint64(r.Cmd.Number))
	proto := r.Proto
	if r.Client.Tracks {
		proto |= clientTracks
	}
	if r.Client.NoLoop {
		proto |= clientNoLoop
	}
	if r.Client.NoTouch {
		proto |= clientNoTouch
	}
	if r.User != nil {
		proto |= clientUser
	}
	if r.Burst.Number != 0 {
		proto |= inBurst
	}
	if r.Limits == engine.Probation {
		proto |= onProbation
	}
	db := byte(r.DB)
	if r.Readers != 0 {
		db |= hasReaders
	}
	if r.Client.Unmetered {
		db |= unmetered
	}
	if r.Client.HidesExpired {
		db |= hidesExpired
	}
	if dst = append(dst, db, proto); proto&clientFlags != 0 {
		dst = binary.AppendUvarint(dst, r.Client.ID)
	}
	if proto&inBurst != 0 {
		number := r.Burst.Number << 1 // The lowest bit is Ordered.
		if r.Ordered {
			number |= 1
		}
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, r.Burst.Client), number)
	}
	if r.User != nil {
		dst = appendBytes(dst, r.User)
	}
	if r.Cmd.Route == command.RouteSaga {
		dst = appendCallFields(dst, r)
	}
	dst = binary.AppendUvarint(dst, r.Epoch)
	dst = binary.AppendUvarint(dst, uint64(r.Slot))
	if dst = appendArgs(dst, r.Args); r.Readers != 0 {
		dst = binary.LittleEndian.AppendUint16(dst, r.Readers)
	}
	return dst
}

// appendCallFields appends the fields that only a command whose route is RouteSaga has.
func appendCallFields(dst []byte, r *Request) []byte {
	dst = appendBool(dst, r.Limits == engine.Unlimited)
	dst = binary.AppendUvarint(dst, r.Client.ID)
	dst = binary.AppendUvarint(dst, r.Seed)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(r.Waiter)), uint64(r.Grant))
	dst = binary.AppendUvarint(dst, uint64(len(r.Queue)))
	for _, q := range r.Queue {
		dst = appendArgs(binary.AppendUvarint(dst, uint64(q.Cmd.Number)), q.Args)
	}
	dst = binary.AppendUvarint(dst, uint64(len(r.Watches)))
	for _, w := range r.Watches {
		dst = appendBytes(binary.AppendUvarint(dst, uint64(w.DB)), w.Key)
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(w.Version)), w.KeyPatterns)
	}
	return dst
}

// callFields reads what appendCallFields has written.
func (r *reader) callFields(req *Request, table *command.Table) {
	if r.upTo(1) == 1 {
		req.Limits = engine.Unlimited
	}
	req.Client.ID = r.uint()
	req.Seed = r.uint()
	req.Waiter, req.Grant = engine.SagaID(r.uint()), engine.SagaID(r.uint())
	req.Queue = r.queue(req.Queue, table)
	for range r.count(4) {
		req.Watches = append(req.Watches, command.Watch{
			DB: r.upTo(keyspace.Databases - 1), Key: r.bytes(), Version: int64(r.uint()), KeyPatterns: r.uint(),
		})
	}
}

// ParseRequest decodes a request for a single-key command into r, reusing the memory of r.Args. The caller must check
// that the key has the slot r.Slot, because that depends on the key patterns.
func ParseRequest(b []byte, table *command.Table, r *Request) error {
	if err := parseRequest(b, table, r); err != nil {
		return err
	}
	// The key must be at the position given by the command table.
	if key := r.Cmd.KeyPos; r.Cmd.Route != command.RouteSingle || key <= 0 || key >= len(r.Args) {
		return ErrMalformed
	}
	return nil
}

// ParseCall decodes a request for a multi-key command or a transaction whose keys are all on one node, or for a
// read-only command on the whole keyspace. It reuses the memory of r.Args and r.Queue.
func ParseCall(b []byte, table *command.Table, r *Request) error {
	if err := parseRequest(b, table, r); err != nil {
		return err
	}
	if len(r.Queue)+len(r.Watches) > 0 {
		if r.Cmd.Name != command.ExecName || !CanSendQueue(r.Queue) {
			return ErrMalformed
		}
		return nil
	}
	isKeyspaceRead := r.Cmd.Route == command.RouteBroadcast && r.Cmd.Flags&command.ReadOnly != 0
	isInternal := r.Cmd.Flags&command.Internal != 0 && r.Cmd.Name != command.WatchName
	if r.Cmd.Route != command.RouteSaga && !isKeyspaceRead || isInternal {
		return ErrMalformed
	}
	return nil
}

// CanSendQueue reports whether a transaction may be sent as a Request. That is so if it consists of well-formed client
// commands that act on keys or need no session.
func CanSendQueue(queue []command.Queued) bool {
	return !slices.ContainsFunc(queue, func(q command.Queued) bool {
		actsOnKeys := (q.Cmd.Route == command.RouteSingle || q.Cmd.Route == command.RouteSaga) && q.Cmd.HasKeys()
		return !actsOnKeys && q.Cmd.Flags&command.Sessionless == 0 ||
			q.Cmd.Flags&command.Internal != 0 || !q.Cmd.AcceptsArgCount(len(q.Args)) || q.Cmd.KeyPos >= len(q.Args)
	})
}

// CannotWrite reports whether the specs of the request's commands prove that it changes nothing.
func (r *Request) CannotWrite() bool {
	if len(r.Queue)+len(r.Watches) == 0 {
		return r.Cmd.CannotWrite()
	}
	return !slices.ContainsFunc(r.Queue, func(q command.Queued) bool {
		onlyReplies := q.Cmd.Flags&(command.Sessionless|command.MayReplicate) == command.Sessionless // as PING does
		return !q.Cmd.CannotWrite() && !onlyReplies
	})
}

func parseRequest(b []byte, table *command.Table, r *Request) error {
	in := reader{b: b}
	r.Cmd = in.command(table)
	db := in.byte()
	r.DB = int(db &^ (hasReaders | hidesExpired | unmetered))
	proto := in.byte()
	r.Proto, r.Client = proto&^(clientFlags|inBurst|onProbation), engine.Client{}
	if proto&clientFlags != 0 {
		r.Client = engine.Client{
			ID: in.uint(), Tracks: proto&clientTracks != 0, NoLoop: proto&clientNoLoop != 0,
			NoTouch: proto&clientNoTouch != 0,
		}
	}
	r.Client.HidesExpired, r.Client.Unmetered = db&hidesExpired != 0, db&unmetered != 0
	r.Burst, r.Ordered = Burst{}, false
	if proto&inBurst != 0 {
		client, number := in.uint(), in.uint()
		if r.Burst, r.Ordered = (Burst{client, number >> 1}), number&1 != 0; r.Burst.Number == 0 {
			in.fail()
		}
	}
	r.Limits = engine.Normal
	if proto&onProbation != 0 {
		r.Limits = engine.Probation
	}
	r.User = nil
	if proto&clientUser != 0 {
		if r.User = in.bytes(); r.User == nil {
			r.User = []byte{} // an empty name is valid, and differs from nil
		}
	}
	r.Seed, r.Waiter, r.Grant, r.Queue, r.Watches = 0, 0, 0, r.Queue[:0], nil
	if r.Cmd.Route == command.RouteSaga {
		in.callFields(r, table)
	}
	r.Epoch = in.uint()
	r.Slot = uint16(in.upTo(slot.Count - 1))
	r.Args = in.args(r.Args[:0])
	r.Readers = 0
	if db&hasReaders != 0 {
		if r.Readers = uint16(in.byte()) | uint16(in.byte())<<8; r.Readers == 0 {
			in.fail()
		}
	}
	// A request from another node always has an epoch.
	if r.DB >= keyspace.Databases || r.Proto < 2 || r.Proto > 3 || r.Epoch == 0 {
		in.fail()
	}
	if err := in.end(); err != nil {
		return err
	}
	if !r.Cmd.AcceptsArgCount(len(r.Args)) {
		return ErrMalformed
	}
	return nil
}

// command reads a command's number. If the number is unknown, it fails and returns an arbitrary command, so that
// callers need no check for nil.
func (r *reader) command(table *command.Table) *command.Info {
	info := table.ByNumber(r.uint())
	if info == nil {
		r.fail()
		return table.ByID(0)
	}
	return info
}

func appendArgs(dst []byte, args [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(args)))
	for _, a := range args {
		dst = appendBytes(dst, a)
	}
	return dst
}

// args reads arguments without copying them. It does not distinguish a nil argument from an empty one.
func (r *reader) args(dst [][]byte) [][]byte {
	n := r.count(1)
	dst = slices.Grow(dst, n)
	for range n {
		dst = append(dst, r.bytes())
	}
	return dst
}

// queue reads the commands of a transaction. It reuses the memory of dst, including the Args of its elements.
func (r *reader) queue(dst []command.Queued, table *command.Table) []command.Queued {
	n := r.count(3) // a command's number, its argument count and the length of its name
	dst = slices.Grow(dst[:0], n)[:n]
	for i := range dst {
		dst[i].Cmd = r.command(table)
		dst[i].Args = r.args(dst[i].Args[:0])
	}
	return dst
}

// ToEngine converts r to an engine.Request.
func (r *Request) ToEngine(out *reply.Writer, now int64) engine.Request {
	return engine.Request{
		Cmd: r.Cmd, DB: r.DB, Slot: r.Slot, Key: r.Cmd.KeyPos, Args: r.Args, Out: out, Now: now, Epoch: r.Epoch,
		Client: r.Client, Limits: r.Limits, Readers: r.Readers,
	}
}
