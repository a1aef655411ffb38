package keyspace

// Rehearsal lets a build for tests change the format of operations, as a later release might. It is nil in any other
// build, and must be set during initialization. It applies only to renames, so that no common command pays for it.
var Rehearsal interface {
	// Encode returns the new form of an operation, or nil if that form must not be used yet.
	Encode(op []byte) []byte
	// Decode reverses Encode. It returns nil if the input is malformed.
	Decode(encoded []byte) []byte
}

// opRehearsal is followed by the result of Rehearsal.Encode. No release writes or accepts it.
const opRehearsal = 2

// rehearse converts the last operation in ops, which begins at start, if Rehearsal asks for that.
func rehearse(ops []byte, start int) []byte {
	if Rehearsal == nil {
		return ops
	}
	if encoded := Rehearsal.Encode(ops[start:]); encoded != nil {
		return appendText(append(ops[:start], opRehearsal), encoded)
	}
	return ops
}

// rehearsed reads the argument of an opRehearsal, and returns the operation that it stands for.
func (r *opReader) rehearsed() (op []byte) {
	if Rehearsal != nil {
		op = Rehearsal.Decode(r.byteString())
	}
	if len(op) == 0 {
		r.fail()
	}
	return op
}

// applyRehearsed applies an opRehearsal.
func (imp *Import) applyRehearsed() bool {
	op := imp.in.rehearsed()
	outer := imp.in
	err := imp.Apply(op)
	imp.in = outer
	return err == nil
}
