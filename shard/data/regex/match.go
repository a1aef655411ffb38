package regex

import "encoding/binary"

const (
	// maxCacheBytes limits the memory of the deterministic states of one expression. When it is reached, the states
	// are discarded and built again as needed.
	maxCacheBytes = 256 << 10
	// stateOverheadBytes is the approximate memory of a state, without its key and its transitions.
	stateOverheadBytes = 64
	// transitionSteps is the cost of building a transition, in addition to one step for each instruction visited.
	transitionSteps = 16
	// pcBytes is the size of an instruction number in a key, and of a transition.
	pcBytes = 4
)

// neighbor is what the assertions need to know about one side of a position in the string.
type neighbor byte

const (
	edge neighbor = iota // the start or the end of the string
	word
	other
)

func neighborOf(b byte) neighbor {
	if wordBytes.has(b) {
		return word
	}
	return other
}

// holds reports whether an assertion is true between two neighbors.
func holds(assertion op, before, after neighbor) bool {
	boundary := before == edge || after == edge || before != after
	switch assertion {
	case opStart:
		return before == edge
	case opEnd:
		return after == edge
	case opWordStart:
		return before != word && after == word
	case opWordEnd:
		return before == word && after != word
	default:
		return boundary == (assertion == opBoundary)
	}
}

// state identifies a deterministic state by the offset of its row in automaton.transitions. Values that are not
// positive have special meanings.
type state int32

const (
	unknown  state = 0 // the transition has not been built
	accepted state = -1
	rejected state = -2
	// start is the state before the first byte. Its row always comes first.
	start state = 1
)

// automaton holds the deterministic states that have been built. The key of a state consists of the neighbor that
// precedes the position, and the instructions at which partial matches continue.
type automaton struct {
	// transitions has a row for each state, with a column for each class of bytes and one for the end of the string.
	transitions []state
	keys        []string // in the order of the rows
	states      map[string]state
	cacheBytes  int

	visited []uint32 // the generation in which each instruction was last visited
	current uint32   // the current generation
	stack   []int32
	key     []byte
}

// Match reports whether the expression matches any part of s, and subtracts the steps that it took from the budget.
// Following transitions that have already been built is free. If the budget is negative afterward, matching was
// abandoned and the result must be ignored.
func (re *Regexp) Match(s []byte, budget *int) bool {
	if re.states == nil {
		re.reset()
	}
	at := start
	for _, b := range s {
		next := re.transitions[int(at)+int(re.classes[b])]
		if next <= unknown {
			if next == unknown {
				next = re.build(at, int(re.classes[b]), b, budget)
			}
			if next < unknown || *budget < 0 {
				return next == accepted
			}
		}
		at = next
	}
	next := re.transitions[int(at)+re.numClasses]
	if next == unknown {
		next = re.build(at, re.numClasses, 0, budget)
	}
	return next == accepted
}

// reset discards all states except start.
func (re *Regexp) reset() {
	re.transitions, re.keys = append(re.transitions[:0], unknown), re.keys[:0]
	re.states, re.cacheBytes = map[string]state{}, 0
	re.addState(string(rune(edge)))
}

func (re *Regexp) addState(key string) state {
	s := state(len(re.transitions))
	re.transitions = append(re.transitions, make([]state, re.numClasses+1)...)
	re.keys, re.states[key] = append(re.keys, key), s
	re.cacheBytes += stateOverheadBytes + len(key) + (re.numClasses+1)*pcBytes
	return s
}

// build returns the state that follows from in the given column, and caches the transition. b is a byte of the
// column's class, unless the column is that for the end of the string.
func (re *Regexp) build(from state, column int, b byte, budget *int) state {
	after := edge
	if column < re.numClasses {
		after = neighborOf(b)
	}
	*budget -= transitionSteps
	var to state
	switch {
	case re.advance(re.keys[int(from-start)/(re.numClasses+1)], b, after, budget):
		to = accepted
	case after == edge, re.anchored && len(re.key) == 1:
		to = rejected
	default:
		if to = re.states[string(re.key)]; to != unknown {
			break
		}
		if re.cacheBytes > maxCacheBytes {
			re.reset()
			return re.addState(string(re.key))
		}
		to = re.addState(string(re.key))
	}
	re.transitions[int(from)+column] = to
	return to
}

// advance continues the partial matches in key, and a new one, over the byte b. It reports whether one of them is
// complete before b. Otherwise, it leaves the key of the next state in re.key.
func (re *Regexp) advance(key string, b byte, after neighbor, budget *int) (complete bool) {
	before := neighbor(key[0])
	re.stack, re.key = append(re.stack[:0], re.entry), append(re.key[:0], byte(after))
	for i := len(key); i > 1; i -= pcBytes {
		re.stack = append(re.stack, int32(binary.LittleEndian.Uint32([]byte(key[i-pcBytes:i]))))
	}
	if re.current++; re.current == 0 {
		clear(re.visited)
		re.current++
	}
	for len(re.stack) > 0 {
		pc := re.stack[len(re.stack)-1]
		re.stack = re.stack[:len(re.stack)-1]
		if re.visited[pc] == re.current {
			continue
		}
		re.visited[pc] = re.current
		*budget--
		switch in := &re.program[pc]; in.op {
		case opAccept:
			return true
		case opChoice:
			re.stack = append(re.stack, in.alt, in.next)
		case opByte:
			if in.set.has(b) {
				re.key = binary.LittleEndian.AppendUint32(re.key, uint32(in.next))
			}
		default:
			if holds(in.op, before, after) {
				re.stack = append(re.stack, in.next)
			}
		}
	}
	return false
}
