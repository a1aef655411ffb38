package history

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	// farFuture is a Unix time in milliseconds that no run reaches.
	farFuture = 4_000_000_000_000
	// expiriesPerSession is the number of distinct expiries that a session can write.
	expiriesPerSession = 10_000_000
	// maxBriefMillis is the longest time to live of the fields that expire during a run.
	maxBriefMillis = 200
	briefFields    = 8
)

// expiringFieldsTurn is like registersTurn, but the value of a register is the expiry of a field in a hash. Meanwhile
// other fields of the same hashes expire, so that removals interleave with shared locks, rollbacks and failovers.
func expiringFieldsTurn(_ context.Context, s *session) {
	group, keys := s.pickGroup(s.hashRegister)
	switch s.rand.IntN(6) {
	case 0:
		s.do(readExpiry(keys[0]))
	case 1, 2:
		s.do(s.atomically(readExpiry(keys[0]), readExpiry(keys[1]), readExpiry(keys[2])))
	case 3:
		s.do(s.setBriefField(keys[0], group))
	default:
		s.values++
		expiry := strconv.FormatInt(farFuture+int64(s.id)*expiriesPerSession+int64(s.values), 10)
		s.do(s.atomically(setExpiry(keys[0], expiry), s.setBriefField(keys[1], group), setExpiry(keys[1], expiry),
			setExpiry(keys[2], expiry)))
	}
}

func (s *session) hashRegister(group, i int) string {
	return s.key("fields", fmt.Sprintf("%d.%d", group, i))
}

func auditExpiries(s *session) (reads []request) {
	for i := range registerGroups * groupSize {
		reads = append(reads, readExpiry(s.hashRegister(i/groupSize, i%groupSize)))
	}
	return reads
}

// setBriefField sets a field that expires soon. In the first group, its value is long enough to make the hash a table.
func (s *session) setBriefField(key string, group int) request {
	value := "v"
	if group == 0 {
		value = strings.Repeat(value, 100)
	}
	ttl, field := strconv.Itoa(1+s.rand.IntN(maxBriefMillis)), fmt.Sprint("brief", s.rand.IntN(briefFields))
	return plain(client.Int, "HSETEX", key, "PX", ttl, "FIELDS", "1", field, value)
}

func setExpiry(key, expiry string) request {
	r := plain(client.Int, "HSETEX", key, "PXAT", expiry, "FIELDS", "1", "register", "v")
	r.steps = []step{{kind: stepSet, key: key, value: expiry}}
	return r
}

func readExpiry(key string) request {
	return command(step{kind: stepGet, key: key}, func(v client.Value, s *step) bool {
		if len(v.Elems) != 1 || v.Elems[0].Kind != client.Int {
			return false
		}
		if expiry := string(v.Elems[0].Text); expiry != "-2" { // -2 means that the field does not exist.
			s.value = expiry
		}
		return true
	}, "HPEXPIRETIME", key, "FIELDS", "1", "register")
}
