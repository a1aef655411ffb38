package history

import (
	"context"
	"fmt"
	"strconv"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// passingElements is the number of names that the other elements of a vector set have.
const passingElements = 24

// vectorSetsTurn is like registersTurn, but the value of a register is in the attributes of an element of a vector set.
// Meanwhile other elements are added and removed, which changes the edges and the ID of the register's element.
func vectorSetsTurn(_ context.Context, s *session) {
	_, keys := s.pickGroup(s.vectorRegister)
	switch s.rand.IntN(7) {
	case 0:
		s.do(searchRegister(keys[0]))
	case 1, 2:
		s.do(s.atomically(searchRegister(keys[0]), readAttributes(keys[1]), readAttributes(keys[2])))
	case 3, 4:
		s.pipeline(s.changePassingElement(keys[0]), s.changePassingElement(keys[0]), searchRegister(keys[0]))
	default:
		attributes := fmt.Sprintf(`{"register":%q}`, s.unique())
		s.do(s.atomically(s.setAttributes(keys[0], attributes), s.changePassingElement(keys[1]),
			s.setAttributes(keys[1], attributes), s.setAttributes(keys[2], attributes)))
	}
}

func (s *session) vectorRegister(group, i int) string {
	return s.key("vectors", fmt.Sprintf("%d.%d", group, i))
}

func auditVectorSets(s *session) (reads []request) {
	for i := range registerGroups * groupSize {
		reads = append(reads, searchRegister(s.vectorRegister(i/groupSize, i%groupSize)))
	}
	return reads
}

// addVector gives an element a random vector. The small M makes elements compete for edges.
func (s *session) addVector(key, name string, options ...string) request {
	x, y := strconv.Itoa(s.rand.IntN(200)-100), strconv.Itoa(s.rand.IntN(200)-100)
	return plain(client.Int, append([]string{"VADD", key, "VALUES", "2", x, y, name, "M", "4"}, options...)...)
}

func (s *session) changePassingElement(key string) request {
	name := fmt.Sprint("passing", s.rand.IntN(passingElements))
	if s.oneIn(3) {
		return plain(client.Int, "VREM", key, name)
	}
	return s.addVector(key, name)
}

func (s *session) setAttributes(key, attributes string) request {
	r := s.addVector(key, "register", "SETATTR", attributes)
	r.steps = []step{{kind: stepSet, key: key, value: attributes}}
	return r
}

func readAttributes(key string) request {
	return command(step{kind: stepGet, key: key}, decodeValue, "VGETATTR", key, "register")
}

// searchRegister is like readAttributes, but finds the element with a filter. Outside of a transaction, an exact
// search runs in slices.
func searchRegister(key string) request {
	return command(step{kind: stepGet, key: key}, func(v client.Value, s *step) bool {
		if len(v.Elems) == 0 {
			return v.Kind == client.Array && !v.Nil
		}
		return len(v.Elems) == 2 && string(v.Elems[0].Text) == "register" && decodeValue(v.Elems[1], s)
	}, "VSIM", key, "VALUES", "2", "1", "1", "TRUTH", "FILTER", ".register", "WITHATTRIBS")
}
