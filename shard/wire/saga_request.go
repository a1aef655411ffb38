package wire

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
)

// AppendSagaRequest appends the encoding of req to dst. For a step's waiter, it encodes only the fields that a shard on
// another node needs; see engine.Waiter.Remote.
func AppendSagaRequest(dst []byte, req *engine.SagaRequest) []byte {
	dst = append(dst, byte(req.Kind))
	dst = binary.AppendUvarint(dst, uint64(req.Saga))
	dst = binary.AppendUvarint(dst, req.Attempt)
	dst = appendBool(binary.AppendUvarint(dst, uint64(req.Round)), req.WillRetry)
	dst = appendTxnID(dst, req.Txn)
	dst = binary.AppendUvarint(dst, uint64(len(req.Participants)))
	for _, p := range req.Participants {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(p.Shard)), p.Epoch)
	}
	switch req.Kind {
	case engine.RequestRun:
		dst = appendBool(appendBool(append(dst, req.Proto, byte(req.Limits)), req.ReadOnly), req.DiscardReplies)
		dst = appendWork(binary.AppendUvarint(dst, uint64(req.Time)), req)
	case engine.RequestCommit:
		dst = txn.AppendVersion(binary.AppendUvarint(dst, uint64(req.Time)), req.Version)
	case engine.RequestDecide:
		dst = txn.AppendVersion(dst, req.Version)
	case engine.RequestDecline:
		dst = appendWork(dst, req)
	case engine.RequestBegin:
		dst = binary.AppendUvarint(dst, uint64(req.Timeouts))
	}
	return dst
}

func appendTxnID(dst []byte, id txn.ID) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(dst, uint64(id.Home)), id.Epoch), id.Seq)
}

func (r *reader) txnID() txn.ID {
	return txn.ID{Home: r.upTo(slot.Count - 1), Epoch: r.uint(), Seq: r.uint()}
}

func (r *reader) version() txn.Version { return txn.Version{Era: r.uint(), Count: r.uint()} }

func appendWork(dst []byte, req *engine.SagaRequest) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(req.Work)))
	for i := range req.Work {
		w := &req.Work[i]
		dst = binary.AppendUvarint(dst, uint64(w.Shard))
		dst = binary.AppendUvarint(dst, w.Epoch)
		dst = binary.AppendUvarint(dst, uint64(len(w.Locks)))
		for i := range w.Locks {
			l := &w.Locks[i]
			dst = appendBytes(dst, []byte(l.Name))
			dst = appendBool(appendBool(append(dst, l.DB), l.All), l.Serve)
		}
		dst = binary.AppendUvarint(dst, uint64(len(w.Steps)))
		for i := range w.Steps {
			dst = appendStep(dst, &w.Steps[i])
		}
	}
	return dst
}

// Values and flags in the first byte of a step.
const (
	stepRuns  = 0
	stepWaits = 1
	stepEach  = 2 // like stepRuns, but on many keys
	// If any of these flags is set, the client's ID follows.
	stepTracks       = 4
	stepNoLoop       = 8
	stepNoTouch      = 16
	stepHidesExpired = 32
	stepClient       = stepTracks | stepNoLoop | stepNoTouch | stepHidesExpired
	// The bits at and above stepExpectShift hold the step's engine.Expectation.
	stepExpectShift = 6
)

// A waiter's kind shares a byte with two flags. With waiterHasProbe, the number of the Probe command follows.
const (
	waiterKindMask       = 7
	waiterFailsIfDeleted = 8
	waiterHasProbe       = 16
)

func appendStep(dst []byte, s *engine.SagaStep) []byte {
	if s.Wait != nil {
		kind := byte(s.Wait.Kind)
		if s.Wait.FailsIfDeleted {
			kind |= waiterFailsIfDeleted
		}
		if s.Wait.Probe != nil {
			kind |= waiterHasProbe
		}
		if dst = append(dst, stepWaits, kind); s.Wait.Probe != nil {
			dst = binary.AppendUvarint(dst, uint64(s.Wait.Probe.Number))
		}
		dst = binary.AppendUvarint(dst, uint64(s.Wait.Saga))
		dst = binary.AppendUvarint(dst, s.Position)
	} else {
		flags := byte(stepRuns)
		if s.Each != nil {
			flags = stepEach
		}
		flags |= byte(s.Expect) << stepExpectShift
		if s.Client.Tracks {
			flags |= stepTracks
		}
		if s.Client.NoLoop {
			flags |= stepNoLoop
		}
		if s.Client.NoTouch {
			flags |= stepNoTouch
		}
		if s.Client.HidesExpired {
			flags |= stepHidesExpired
		}
		if dst = append(dst, flags); flags&stepClient != 0 {
			dst = binary.AppendUvarint(dst, s.Client.ID)
		}
		dst = binary.AppendUvarint(dst, uint64(s.Cmd.Number))
	}
	if s.Each != nil {
		dst = appendBytes(dst, s.Each)
	}
	if hasSeed(s) {
		dst = binary.AppendUvarint(dst, s.Seed)
	}
	if s.IsSequenced() {
		dst = binary.AppendUvarint(dst, s.Sequence)
	}
	dst = append(dst, byte(s.DB))
	dst = binary.AppendUvarint(dst, uint64(s.Key))
	return appendArgs(dst, s.Args)
}

// hasSeed reports whether the encoding of a step includes its Seed.
func hasSeed(s *engine.SagaStep) bool {
	return s.Wait == nil && s.Cmd.Flags&command.Nondeterministic != 0
}

// SagaRequestParser decodes successive saga requests into the same memory.
type SagaRequestParser struct {
	request engine.SagaRequest
	locks   []engine.Lock // backing array for the locks of all Work entries
	steps   []engine.SagaStep
	args    [][]byte // backing array for the arguments of all steps
}

// Parse decodes a saga request. The result points into b and is valid until the next call.
func (p *SagaRequestParser) Parse(b []byte, table *command.Table) (*engine.SagaRequest, error) {
	p.Release()
	in, req := reader{b: b, argBuf: p.args}, &p.request
	*req = engine.SagaRequest{Work: req.Work[:0], Participants: req.Participants[:0]}
	req.Kind, req.Saga = engine.RequestKind(in.upTo(uint64(engine.RequestDecide))), engine.SagaID(in.uint())
	req.Attempt, req.Round, req.WillRetry, req.Txn = in.uint(), uint32(in.upTo(1<<32-1)), in.byte() != 0, in.txnID()
	req.Participants = resize(req.Participants, in.count(2))
	for i := range req.Participants {
		req.Participants[i] = txn.ShardEpoch{Shard: in.upTo(slot.Count - 1), Epoch: in.uint()}
	}
	switch req.Kind {
	case engine.RequestRun:
		p.parseRun(&in, table)
	case engine.RequestCommit:
		req.Time, req.Version = in.time(), in.version()
	case engine.RequestDecide:
		req.Version = in.version()
	case engine.RequestDecline:
		p.parseWork(&in, table)
	case engine.RequestBegin:
		req.Timeouts = in.upTo(txn.MaxTimeouts)
	}
	if req.Saga == 0 || (req.Attempt == 0) != (req.Kind == engine.RequestDecline) ||
		req.Kind == engine.RequestDecide && len(req.Participants) == 0 {
		in.fail()
	}
	p.args = in.argBuf
	return req, in.end()
}

// maxReusedItems is the largest number of arguments, steps or locks for which Release keeps its buffers. It is large
// enough for a full batch of sagas.
const maxReusedItems = 4096

// Release drops all references to the frames that were parsed, and frees the buffers if any has grown beyond
// maxReusedItems.
func (p *SagaRequestParser) Release() {
	if cap(p.args) > maxReusedItems || cap(p.steps) > maxReusedItems || cap(p.locks) > maxReusedItems ||
		cap(p.request.Work) > maxReusedItems {
		*p = SagaRequestParser{}
		return
	}
	clear(p.args)
	clear(p.steps)
	clear(p.locks)
	clear(p.request.Work)
	p.args, p.steps, p.locks, p.request.Work = p.args[:0], p.steps[:0], p.locks[:0], p.request.Work[:0]
}

func (p *SagaRequestParser) parseRun(in *reader, table *command.Table) {
	req := &p.request
	req.Proto = in.byte()
	req.Limits = engine.LimitClass(in.upTo(uint64(engine.Unlimited)))
	req.ReadOnly, req.DiscardReplies = in.byte() != 0, in.byte() != 0
	req.Time = in.time()
	p.parseWork(in, table)
	if req.Proto < 2 || req.Proto > 3 || req.Round == 0 || req.ReadOnly && !isReadOnly(req) {
		in.fail()
	}
}

func (p *SagaRequestParser) parseWork(in *reader, table *command.Table) {
	const minWork, minLock, minStep = 4, 4, 5 // minimum encoded sizes in bytes
	req := &p.request
	req.Work = resize(req.Work, in.count(minWork))
	for i := range req.Work {
		w := &req.Work[i]
		w.Shard, w.Epoch = in.upTo(slot.Count-1), in.uint()
		from := len(p.locks)
		for range in.count(minLock) {
			l := engine.Lock{Key: locks.Key{Name: string(in.bytes()), DB: in.db()}}
			l.All, l.Serve = in.byte() != 0, in.byte() != 0
			p.locks = append(p.locks, l)
		}
		w.Locks = p.locks[from:len(p.locks):len(p.locks)]
		from = len(p.steps)
		steps := in.count(minStep)
		p.steps = slices.Grow(p.steps, steps)
		for range steps {
			p.steps = append(p.steps, engine.SagaStep{})
			in.step(&p.steps[len(p.steps)-1], table)
		}
		w.Steps = p.steps[from:len(p.steps):len(p.steps)]
		if w.Epoch == 0 && w.Shard != engine.WholeNode {
			in.fail()
		}
	}
}

// isReadOnly reports whether a RequestRun only reads. A step without a key may still lock all keys exclusively.
func isReadOnly(req *engine.SagaRequest) bool {
	return !slices.ContainsFunc(req.Work, func(w engine.Work) bool {
		return slices.ContainsFunc(w.Locks, func(l engine.Lock) bool { return l.All || l.Serve }) ||
			slices.ContainsFunc(w.Steps, func(s engine.SagaStep) bool {
				return s.Cmd == nil || s.Wait != nil || s.Cmd.Flags&command.ReadOnly == 0
			})
	})
}

// resize returns a slice of n zero elements, reusing list if it is large enough.
func resize[T any](list []T, n int) []T {
	if cap(list) < n {
		return make([]T, n)
	}
	list = list[:n]
	clear(list)
	return list
}

// time reads a time in Unix milliseconds.
func (r *reader) time() int64 { return int64(r.upTo(engine.MaxTime)) }

func (r *reader) db() uint8 { return uint8(r.upTo(keyspace.Databases - 1)) }

func (r *reader) incarnation() topology.IncarnationID {
	return topology.IncarnationID(r.upTo(topology.MaxIncarnationID))
}

func (r *reader) step(s *engine.SagaStep, table *command.Table) {
	flags := r.byte()
	s.Expect, flags = engine.Expectation(flags>>stepExpectShift), flags&(1<<stepExpectShift-1)
	if s.Expect > engine.ExpectError || s.Expect != engine.ExpectAny && flags == stepWaits {
		r.fail()
		return
	}
	if flags&stepClient != 0 {
		s.Client = engine.Client{
			ID: r.uint(), Tracks: flags&stepTracks != 0, NoLoop: flags&stepNoLoop != 0, NoTouch: flags&stepNoTouch != 0,
			HidesExpired: flags&stepHidesExpired != 0,
		}
		if flags &^= stepClient; flags == stepWaits {
			r.fail()
			return
		}
	}
	switch flags {
	case stepRuns:
		s.Cmd = r.command(table)
	case stepWaits:
		r.waitStep(s, table)
	case stepEach:
		s.Cmd, s.Each = r.command(table), r.bytes()
	default:
		r.fail()
		return
	}
	if hasSeed(s) {
		s.Seed = r.uint()
	}
	if s.IsSequenced() {
		s.Sequence = r.uint()
	}
	s.DB = int(r.db())
	s.Key = r.upTo(1 << 30)
	from := len(r.argBuf)
	r.argBuf = r.args(r.argBuf)
	s.Args = r.argBuf[from:len(r.argBuf):len(r.argBuf)]
	if r.failed || !validStep(s) {
		r.fail()
	}
}

// waitStep reads the waiter of a step and its position.
func (r *reader) waitStep(s *engine.SagaStep, table *command.Table) {
	kind := r.upTo(waiterHasProbe | waiterFailsIfDeleted | uint64(keyspace.Stream))
	s.Wait = &engine.Waiter{Remote: true, Kind: keyspace.Kind(kind & waiterKindMask),
		FailsIfDeleted: kind&waiterFailsIfDeleted != 0}
	if kind&waiterHasProbe != 0 {
		s.Wait.Probe = r.command(table)
	}
	if s.Wait.Kind > keyspace.Stream {
		r.fail()
		return
	}
	s.Wait.Saga = engine.SagaID(r.uint())
	s.Position = r.uint()
}

// validStep reports whether a step has as many arguments as its command requires, with its key at the position given by
// the command table. Handlers rely on both.
func validStep(s *engine.SagaStep) bool {
	switch {
	case s.Key >= len(s.Args):
		return false
	case s.Wait != nil:
		return s.Key > 0 && s.Wait.Saga != 0
	}
	if s.Each != nil && (s.Key == 0 || s.Cmd.Flags&command.ReadOnly == 0 || !s.Each.Valid()) {
		return false
	}
	return s.Key == s.Cmd.KeyPos && s.Cmd.AcceptsArgCount(len(s.Args))
}
