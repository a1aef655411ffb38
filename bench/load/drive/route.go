package drive

import (
	"fmt"

	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
)

// routes says which client is connected where and which keys it may ask for.
//
// A plain client asks for any key. A slot-aware one is connected to one owner of
// slots and draws only keys of that owner, as redis-benchmark's do: its pipelines
// stay whole, and as owners get clients in proportion to their slots, every key
// stays as likely as it is for plain clients.
type routes struct {
	endpoints []target.Endpoint
	// owned makes the sources of the clients of each endpoint; nil: any keys.
	filters    []func(workload.Source) *slotFilter
	space      workload.Space // which source owned wraps
	assignment []int          // client → endpoint, repeated; nil: in turns
}

// newRoutes places the clients of a job whose requests are routed by a key, or by
// none if it is "".
func newRoutes(job *Job, key string) (*routes, error) {
	if job.Slots == nil {
		return &routes{endpoints: job.Endpoints}, nil
	}
	if key == "" {
		return &routes{endpoints: job.primaries()}, nil
	}
	k, ok := workload.NewKey(key)
	if !ok {
		return nil, fmt.Errorf("%s: the key %q has no number", job.Workload.Name, key)
	}
	r := &routes{space: k.Space}
	var weights []int
	for node, e := range job.primaries() {
		first, err := newSlotFilter(workload.NewSequence(job.Shape.SpaceSize(k.Space)), key, job.Slots, node, unlimitedDraws)
		if err != nil {
			return nil, err
		}
		fallback, ok := first.first(job.Shape.SpaceSize(k.Space))
		if !ok {
			continue // not one of so few keys is this owner's
		}
		r.endpoints = append(r.endpoints, e)
		weights = append(weights, job.Slots.SlotCount(node))
		r.filters = append(r.filters, func(from workload.Source) *slotFilter {
			o := *first
			k, _ := workload.NewKey(key) // its buffer is not to be shared by loops
			o.key, o.source, o.tries, o.fallback = k, from, maxDraws, fallback
			return &o
		})
	}
	r.assignment = assignClients(job.Clients, weights)
	return r, nil
}

// owners are the endpoints of the owners of slots, in the order of Slots.Nodes.
func (j *Job) primaries() []target.Endpoint {
	all := make([]target.Endpoint, len(j.Slots.Nodes))
	for i, addr := range j.Slots.Nodes {
		all[i] = j.Endpoints[0] // its user and password
		all[i].Addr = addr
	}
	return all
}

// deal gives each of n clients one of several places, in proportion to their
// weights. Each client goes where most is missing, so that any number of clients
// in a row is spread.
func assignClients(n int, weights []int) []int {
	total := 0
	for _, w := range weights {
		total += w
	}
	assigned := make([]int, n)
	counts := make([]int, len(weights))
	for i := range assigned {
		best, missing := 0, 0
		for p, w := range weights {
			if m := w*(i+1) - counts[p]*total; p == 0 || m > missing {
				best, missing = p, m
			}
		}
		assigned[i] = best
		counts[best]++
	}
	return assigned
}

func (r *routes) route(client int) int {
	if r.assignment != nil {
		return r.assignment[client]
	}
	return client % len(r.endpoints)
}

func (r *routes) endpoint(client int) target.Endpoint { return r.endpoints[r.route(client)] }

// sources returns the sources of each endpoint's clients within one loop, all
// drawing from the same ones.
func (r *routes) sources(from *workload.Sources) []*workload.Sources {
	all := make([]*workload.Sources, len(r.endpoints))
	for i := range all {
		all[i] = from
		if r.filters != nil {
			own := *from
			own[r.space] = r.filters[i](from[r.space])
			all[i] = &own
		}
	}
	return all
}

const (
	// maxDraws ends the search for a number of an owner that has few of the
	// likely ones. It is far above what an owner with a fair share needs.
	maxDraws = 4096
	// endless is for sequences, where every number comes.
	unlimitedDraws = 1 << 62
)

// owned draws from another source the numbers whose keys one server owns.
type slotFilter struct {
	source   workload.Source
	key      *workload.Key
	slots    *target.SlotMap
	node     int
	tries    int
	fallback uint64 // a number it owns
}

func newSlotFilter(from workload.Source, key string, slots *target.SlotMap, node, tries int) (*slotFilter, error) {
	k, ok := workload.NewKey(key)
	if !ok {
		return nil, fmt.Errorf("the key %q has no number", key)
	}
	return &slotFilter{source: from, key: k, slots: slots, node: node, tries: tries}, nil
}

// Next implements workload.Source.
func (o *slotFilter) Next() uint64 {
	for range o.tries {
		if n := o.source.Next(); o.accepts(n) {
			return n
		}
	}
	return o.fallback
}

func (o *slotFilter) accepts(n uint64) bool { return o.slots.Primary(o.key.Of(n)) == o.node }

// count returns how many numbers below end it owns.
func (o *slotFilter) count(end uint64) (sum uint64) {
	for n := range end {
		if o.accepts(n) {
			sum++
		}
	}
	return sum
}

// first returns the least number below end that it owns.
func (o *slotFilter) first(end uint64) (uint64, bool) {
	for n := range end {
		if o.accepts(n) {
			return n, true
		}
	}
	return 0, false
}
