package drive

import (
	"fmt"

	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
)

// routes decides where each client connects and which keys it uses.
//
// A plain client uses any key. A slot-aware client connects to one primary and draws only that primary's keys, as
// redis-benchmark does, so its pipelines are never split. Clients are assigned to primaries in proportion to their slot
// counts, so the overall key distribution is the same as with plain clients.
type routes struct {
	endpoints []target.Endpoint
	// filters holds, for each endpoint, a constructor for its key filter. It is nil if clients may use any key.
	filters    []func(workload.Source) *slotFilter
	space      workload.Space // selects the source that the filters wrap
	assignment []int          // maps each client to an endpoint; nil means round-robin
}

// newRoutes assigns the clients of a job to endpoints. key is the request's routing key, or "" if the request can go to
// any primary.
func newRoutes(job *Job, key string) (*routes, error) {
	if job.Slots == nil {
		return &routes{endpoints: job.Endpoints}, nil
	}
	if key == "" {
		return &routes{endpoints: job.primaries()}, nil
	}
	k, ok := workload.NewKey(key)
	if !ok {
		return nil, fmt.Errorf("%s: key %q has no placeholder", job.Workload.Name, key)
	}
	r := &routes{space: k.Space}
	var weights []int
	for node, e := range job.primaries() {
		prototype, err := newSlotFilter(workload.NewSequence(job.Shape.SpaceSize(k.Space)), key, job.Slots, node,
			unlimitedDraws)
		if err != nil {
			return nil, err
		}
		fallback, ok := prototype.lowest(job.Shape.SpaceSize(k.Space))
		if !ok {
			continue // with very few keys, a primary may own none
		}
		r.endpoints = append(r.endpoints, e)
		weights = append(weights, job.Slots.SlotCount(node))
		r.filters = append(r.filters, func(src workload.Source) *slotFilter {
			filter := *prototype
			k, _ := workload.NewKey(key) // loops must not share the key's buffer
			filter.key, filter.source, filter.tries, filter.fallback = k, src, maxDraws, fallback
			return &filter
		})
	}
	r.assignment = assignClients(job.Clients, weights)
	return r, nil
}

// primaries returns the endpoints of the primaries, in the order of Slots.Nodes.
func (j *Job) primaries() []target.Endpoint {
	endpoints := make([]target.Endpoint, len(j.Slots.Nodes))
	for i, addr := range j.Slots.Nodes {
		endpoints[i] = j.Endpoints[0] // for the credentials
		endpoints[i].Addr = addr
	}
	return endpoints
}

// assignClients assigns n clients to endpoints in proportion to their weights. Each client goes to the endpoint that is
// furthest below its share, so any run of consecutive clients is spread out too.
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

// sources returns a client's number sources, indexed by endpoint. All of them draw from base.
func (r *routes) sources(base *workload.Sources) []*workload.Sources {
	all := make([]*workload.Sources, len(r.endpoints))
	for i := range all {
		all[i] = base
		if r.filters != nil {
			filtered := *base
			filtered[r.space] = r.filters[i](base[r.space])
			all[i] = &filtered
		}
	}
	return all
}

const (
	// maxDraws limits how many numbers a slotFilter draws before it uses its fallback. The limit is reached only if a
	// skewed distribution rarely yields a key that the primary owns.
	maxDraws = 4096
	// unlimitedDraws is the limit for sequences, which eventually yield every number.
	unlimitedDraws = 1 << 62
)

// slotFilter is a Source that yields only the numbers whose keys belong to one primary.
type slotFilter struct {
	source   workload.Source
	key      *workload.Key
	slots    *target.SlotMap
	node     int
	tries    int
	fallback uint64 // a number that passes the filter
}

func newSlotFilter(src workload.Source, key string, slots *target.SlotMap, node, tries int) (*slotFilter, error) {
	k, ok := workload.NewKey(key)
	if !ok {
		return nil, fmt.Errorf("key %q has no placeholder", key)
	}
	return &slotFilter{source: src, key: k, slots: slots, node: node, tries: tries}, nil
}

// Next implements workload.Source.
func (f *slotFilter) Next() uint64 {
	for range f.tries {
		if n := f.source.Next(); f.accepts(n) {
			return n
		}
	}
	return f.fallback
}

func (f *slotFilter) accepts(n uint64) bool { return f.slots.Primary(f.key.Of(n)) == f.node }

// count returns how many numbers below end pass the filter.
func (f *slotFilter) count(end uint64) (sum uint64) {
	for n := range end {
		if f.accepts(n) {
			sum++
		}
	}
	return sum
}

// lowest returns the lowest number below end that passes the filter.
func (f *slotFilter) lowest(end uint64) (uint64, bool) {
	for n := range end {
		if f.accepts(n) {
			return n, true
		}
	}
	return 0, false
}
