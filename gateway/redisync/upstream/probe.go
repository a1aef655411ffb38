package upstream

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	// One probe reads up to pageElements elements of a collection, or pageBytes bytes of a string. A HyperLogLog fits
	// in one page.
	pageElements = 256
	pageBytes    = 64 << 10
	// expiryTolerance is the allowed difference between two TTLs, in milliseconds. It applies only if the source lacks
	// PEXPIRETIME.
	expiryTolerance = 5000
	// maxArrayIndex is the highest index that an array can have.
	maxArrayIndex = "18446744073709551614"
)

// The ways in which a key can differ.
const (
	diffMissing     = "is missing from the cluster"
	diffExtra       = "exists only in the cluster"
	diffValue       = "has a different value"
	diffExpiry      = "has a different expiry"
	diffFieldExpiry = "has a field with a different expiry"
	diffUnlisted    = "is a vector set, which can be compared only with Redis 8.4 or later"
	diffLibraries   = "the function libraries differ"
)

// The differences that an import cannot avoid or rule out. A check reports them as warnings, which do not prevent a
// switch.
const (
	diffTopK            = "is a top-k list with other items or counts, because its counters decay at random"
	diffLostObservation = "is a t-digest with one observation fewer, which the source counts but lost in a reload"
	diffOpenBucket      = "is the destination of a rule whose unfinished bucket has another value"
	diffUnreadSamples   = "is a time series named like an option of TS.RANGE, so its earlier samples were not compared"
)

var toleratedDifferences = []string{diffTopK, diffLostObservation, diffOpenBucket, diffUnreadSamples}

// probeKind identifies what a probe reads.
type probeKind int

const (
	probeKey probeKind = iota // the type and the expiry
	probeString
	probeList
	probeSet
	probeHash
	probeFieldExpiry // the expiries of the fields in one page of a hash
	probeSortedSet
	probeStream // the counters and the consumer groups
	probeEntries
	probePending
	probeArray
	probeVectorSet  // one page of names
	probeVectors    // the vectors and attributes of those names
	probeSize       // the source's memory for a value of a module
	probeModule     // see moduleReader
	probeSeries     // the options, labels and rules of a time series
	probeLastSample // of a destination with a retention, which is in length
	probeSamples
	probeOpenBucket // the sample that a rule will add to its destination next
	probeOnlyLast   // replaces the other probes of samples; see rangeKeywords
	probeLibraries
)

// probeKinds maps a key's type, as TYPE reports it, to the first probe that reads its value. Any other type counts as a
// difference.
var probeKinds = map[string]probeKind{
	"string": probeString, "list": probeList, "set": probeSet, "hash": probeHash, "zset": probeSortedSet,
	"stream": probeStream, "array": probeArray, "vectorset": probeVectorSet,
	typeJSON: probeSize, typeBloom: probeSize, typeCuckoo: probeSize, typeCountMin: probeSize, typeTopK: probeSize,
	typeTDigest: probeSize, typeSeries: probeSeries, typeSuggestions: probeSize,
}

// probe is one bounded read of a key. The source and the cluster must return the same result for it.
type probe struct {
	kind    probeKind
	key     string
	keyType string   // as TYPE reports it; empty for probeKey
	group   string   // the consumer group, for probePending
	fields  []string // for probeFieldExpiry and probeVectors
	// cursor is the start of the page in a hash, set, stream or array. lastID is the stream's last ID or the array's
	// last index, as of its first probe.
	cursor, lastID string
	// offset is the start of the page in a string, list or sorted set. length is the value's length as of its first
	// probe. Paging stops at length or lastID, so that the check terminates even if the value keeps growing. For
	// probeModule, length is the result of probeSize. For probeSamples, offset is a timestamp.
	offset, length int64
	// anyLength makes a probeHash compare only the fields of its page, and not the number of all fields.
	anyLength bool
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

// sourceRequests returns the commands to send to the source. relativeTTL is set if the source lacks PEXPIRETIME.
func (p probe) sourceRequests(relativeTTL bool) []request {
	k, from, to, count := p.key, itoa(p.offset), itoa(p.offset+pageElements-1), itoa(pageElements)
	switch p.kind {
	case probeKey:
		if relativeTTL {
			return []request{{"TYPE", k}, {"PTTL", k}}
		}
		return []request{{"TYPE", k}, {"PEXPIRETIME", k}}
	case probeString:
		return []request{{"STRLEN", k}, {"GETRANGE", k, from, itoa(p.offset + pageBytes - 1)}}
	case probeList:
		return []request{{"LLEN", k}, {"LRANGE", k, from, to}}
	case probeSortedSet:
		return []request{{"ZCARD", k}, {"ZRANGE", k, from, to, "WITHSCORES"}}
	case probeSet:
		return []request{{"SCARD", k}, {"SSCAN", k, cmp.Or(p.cursor, "0"), "COUNT", count}}
	case probeHash:
		return []request{{"HLEN", k}, {"HSCAN", k, cmp.Or(p.cursor, "0"), "COUNT", count}}
	case probeFieldExpiry:
		return []request{append(request{"HPEXPIRETIME", k, "FIELDS", strconv.Itoa(len(p.fields))}, p.fields...)}
	case probeStream:
		return []request{{"XINFO", "STREAM", k}, {"XINFO", "GROUPS", k}}
	case probeEntries:
		return []request{{"XRANGE", k, p.cursor, p.lastID, "COUNT", count}}
	case probePending:
		return []request{{"XPENDING", k, p.group, p.cursor, p.lastID, count}}
	case probeArray:
		return []request{{"ARCOUNT", k}, {"ARLEN", k}, {"ARNEXT", k},
			{"ARSCAN", k, cmp.Or(p.cursor, "0"), cmp.Or(p.lastID, maxArrayIndex), "LIMIT", count}}
	case probeVectorSet, probeVectors:
		return p.vectorRequests()
	case probeSeries, probeLastSample, probeSamples, probeOpenBucket, probeOnlyLast:
		return []request{p.seriesRequest()}
	case probeSize:
		return []request{{"MEMORY", "USAGE", k}}
	case probeModule:
		return moduleReaders[p.keyType].requests(k, p.cursor)
	default:
		return []request{{"FUNCTION", "LIST", "WITHCODE"}}
	}
}

// localRequests returns the commands to send to the cluster, given the source's replies. Hashes and sets have a
// different scan order on each server, so for these types the cluster looks up the elements that the source returned.
func (p probe) localRequests(sourceReply []client.Value, relativeTTL bool) []request {
	requests := p.sourceRequests(relativeTTL)
	if p.kind != probeSet && p.kind != probeHash {
		return requests
	}
	lookup, step := request{"SMISMEMBER", p.key}, 1
	if p.kind == probeHash {
		lookup[0], step = "HMGET", 2
	}
	page := replyElem(sourceReply[1], 1).Elems
	if len(page) == 0 {
		return requests[:1]
	}
	for i := 0; i < len(page); i += step {
		lookup = append(lookup, string(page[i].Text))
	}
	return []request{requests[0], lookup}
}

// difference describes how the replies of the source and the cluster differ, or returns "" if they agree. now is
// the node's time in Unix milliseconds.
func (p probe) difference(sourceReply, localReply []client.Value, relativeTTL bool, now int64) string {
	switch {
	case p.kind == probeKey:
		return keyDifference(sourceReply, localReply, relativeTTL, now)
	case sourceReply[0].Kind == client.Error || localReply[0].Kind == client.Error:
		// The key was replaced after its type was read.
		if sourceReply[0].Kind != localReply[0].Kind {
			return diffValue
		}
	case p.kind == probeVectorSet && sourceReply[1].Kind == client.Error:
		return diffUnlisted
	case p.kind == probeFieldExpiry:
		if !sameFieldExpiries(sourceReply[0].Elems, localReply[0].Elems, now) {
			return diffFieldExpiry
		}
	case !p.samePage(sourceReply, localReply):
		return p.valueDifference(sourceReply, localReply)
	case p.kind == probeOnlyLast:
		return diffUnreadSamples
	}
	return ""
}

// valueDifference describes two pages that are known to differ.
func (p probe) valueDifference(sourceReply, localReply []client.Value) string {
	switch {
	case p.keyType == typeTopK && sameTopKParameters(sourceReply[0], localReply[0]):
		return diffTopK
	case p.keyType == typeTDigest && hasLostObservation(sourceReply, localReply):
		return diffLostObservation
	case p.kind == probeOpenBucket:
		return diffOpenBucket
	}
	return diffValue
}

func keyDifference(sourceReply, localReply []client.Value, relativeTTL bool, now int64) string {
	sourceType, localType := string(sourceReply[0].Text), string(localReply[0].Text)
	sourceExpiry, localExpiry := replyInt(sourceReply[1]), replyInt(localReply[1])
	tolerance := int64(0)
	if relativeTTL {
		now, tolerance = 0, expiryTolerance
	}
	_, known := probeKinds[sourceType]
	switch {
	case sourceType == "none" && (localType == "none" || localExpiry >= 0 && localExpiry <= now):
		return "" // the source hides an expired key, and the cluster keeps it until the source deletes it
	case sourceType == "none":
		return diffExtra
	case !known:
		return fmt.Sprintf("has type %.40q, which cannot be compared", sourceType)
	case localType == "none":
		return diffMissing
	case sourceType != localType:
		return diffValue
	case (sourceExpiry < 0) != (localExpiry < 0) || max(sourceExpiry-localExpiry, localExpiry-sourceExpiry) > tolerance:
		return diffExpiry
	}
	return ""
}

// sameFieldExpiries compares two replies to HPEXPIRETIME. The source hides an expired field, which the cluster keeps
// until the source deletes it.
func sameFieldExpiries(source, local []client.Value, now int64) bool {
	const noField = -2
	return slices.EqualFunc(source, local, func(a, b client.Value) bool {
		expiry := replyInt(b)
		return replyInt(a) == expiry || replyInt(a) == noField && expiry >= 0 && expiry <= now
	})
}

func (p probe) samePage(sourceReply, localReply []client.Value) bool {
	switch p.kind {
	case probeString:
		return slices.EqualFunc(sourceReply, localReply, sameReply) ||
			p.offset == 0 && sameHyperLogLog(sourceReply, localReply)
	case probeSortedSet:
		return sameReply(sourceReply[0], localReply[0]) && sameScores(sourceReply[1].Elems, localReply[1].Elems)
	case probeSet, probeHash:
		page := replyElem(sourceReply[1], 1).Elems
		return (p.anyLength || sameReply(sourceReply[0], localReply[0])) &&
			(len(page) == 0 || p.hasAll(page, localReply[1].Elems))
	case probeStream:
		return sameFields(sourceReply[0], localReply[0], "length", "last-generated-id", "max-deleted-entry-id",
			"entries-added") && sameDeduplication(sourceReply[0], localReply[0]) &&
			slices.EqualFunc(sourceReply[1].Elems, localReply[1].Elems, func(a, b client.Value) bool {
				return sameFields(a, b, "name", "last-delivered-id", "pending")
			})
	case probeSize: // Each server has its own representation.
		return true
	case probeModule:
		return moduleReaders[p.keyType].same(sourceReply, localReply)
	case probeSeries:
		return sameSeries(sourceReply[0], localReply[0])
	case probeLastSample, probeSamples, probeOpenBucket:
		return slices.EqualFunc(sourceReply[0].Elems, localReply[0].Elems, sameSample)
	case probeOnlyLast:
		return sameSample(sourceReply[0], localReply[0])
	case probeVectors:
		return slices.EqualFunc(sourceReply, localReply, sameVectorOrAttributes)
	case probePending: // Redis replicates neither the time nor the count of a repeated delivery
		return slices.EqualFunc(sourceReply[0].Elems, localReply[0].Elems, func(a, b client.Value) bool {
			return sameReply(replyElem(a, 0), replyElem(b, 0)) && sameReply(replyElem(a, 1), replyElem(b, 1))
		})
	default:
		return slices.EqualFunc(sourceReply, localReply, sameReply)
	}
}

// sameDeduplication compares the state of idempotent producers in two replies to XINFO STREAM. No command lists the
// remembered IDs, and each server forgets them by its own clock, so it compares the number of IDs ever recorded. A
// stream without such IDs is exempt, because a new stream takes its settings from the server's configuration.
func sameDeduplication(source, local client.Value) bool {
	return replyInt(replyFields(source)["iids-tracked"]) == 0 ||
		sameFields(source, local, "idmp-duration", "idmp-maxsize", "iids-added")
}

// hasAll reports whether the cluster has every element of an SSCAN or HSCAN page. found is the cluster's SMISMEMBER or
// HMGET reply.
func (p probe) hasAll(page, found []client.Value) bool {
	if p.kind == probeSet {
		return len(found) == len(page) &&
			!slices.ContainsFunc(found, func(v client.Value) bool { return replyInt(v) != 1 })
	}
	for i, v := range found {
		if 2*i+1 >= len(page) || !sameReply(page[2*i+1], v) {
			return false
		}
	}
	return 2*len(found) == len(page)
}

// next returns the follow-up probes, given the source's replies. fieldExpiry is set if the source's hash fields can
// expire.
func (p probe) next(sourceReply []client.Value, fieldExpiry bool) (probes []probe) {
	if p.kind == probeHash && fieldExpiry {
		probes = p.fieldExpiryProbes(replyElem(sourceReply[1], 1).Elems)
	}
	hasNext := false
	switch p.kind {
	case probeKey:
		p.keyType = string(sourceReply[0].Text)
		p.kind, hasNext = probeKinds[p.keyType]
	case probeSize:
		p.kind, p.length, hasNext = probeModule, replyInt(sourceReply[0]), true
	case probeModule:
		cursor := replyInt(replyElem(sourceReply[0], 0))
		p.cursor, hasNext = itoa(cursor), moduleReaders[p.keyType].chunked && cursor != 0
	case probeString, probeList, probeSortedSet:
		step := int64(pageElements)
		if p.kind == probeString {
			step = pageBytes
		}
		p.offset, p.length = p.offset+step, cmp.Or(p.length, replyInt(sourceReply[0]))
		hasNext = p.offset < p.length
	case probeSet, probeHash:
		p.cursor = string(replyElem(sourceReply[1], 0).Text)
		hasNext = p.cursor != "0" && p.cursor != ""
	case probeStream:
		return p.streamProbes(sourceReply)
	case probeArray:
		hasNext = p.advanceInArray(sourceReply[1], sourceReply[3].Elems)
	case probeVectorSet:
		return p.vectorProbes(sourceReply)
	case probeSeries, probeLastSample, probeSamples:
		return p.seriesProbes(sourceReply[0])
	case probeEntries, probePending:
		if page := sourceReply[0].Elems; len(page) == pageElements {
			p.cursor, hasNext = nextID(string(replyElem(page[len(page)-1], 0).Text))
		}
	}
	if !hasNext {
		return probes
	}
	return append(probes, p)
}

// fieldExpiryProbes returns the probes for the expiries of the fields in a page of HSCAN.
func (p probe) fieldExpiryProbes(page []client.Value) []probe {
	if len(page) == 0 {
		return nil
	}
	expiries := probe{kind: probeFieldExpiry, key: p.key}
	for i := 0; i < len(page); i += 2 {
		expiries.fields = append(expiries.fields, string(page[i].Text))
	}
	return []probe{expiries}
}

// advanceInArray moves the probe past a page of ARSCAN and reports whether more elements may follow. length is the
// reply to ARLEN.
func (p *probe) advanceInArray(length client.Value, page []client.Value) bool {
	if len(page) < pageElements {
		return false
	}
	end, _ := strconv.ParseUint(string(length.Text), 10, 64) // An error reply has been reported as a difference.
	p.lastID = cmp.Or(p.lastID, strconv.FormatUint(max(end, 1)-1, 10))
	last, _ := strconv.ParseUint(p.lastID, 10, 64) // It was formatted above.
	index, err := strconv.ParseUint(string(replyElem(page[len(page)-1], 0).Text), 10, 64)
	p.cursor = strconv.FormatUint(index+1, 10)
	return err == nil && index < last
}

func (p probe) streamProbes(sourceReply []client.Value) []probe {
	last, exists := replyFields(sourceReply[0])["last-generated-id"]
	if !exists {
		return nil
	}
	probes := []probe{{kind: probeEntries, key: p.key, cursor: "-", lastID: string(last.Text)}}
	for _, g := range sourceReply[1].Elems {
		if info := replyFields(g); replyInt(info["pending"]) > 0 {
			probes = append(probes,
				probe{kind: probePending, key: p.key, group: string(info["name"].Text), cursor: "-", lastID: "+"})
		}
	}
	return probes
}

// nextID returns the stream ID that follows id, if there is one. Paging needs it because servers before Redis 6.2 do
// not support exclusive ranges.
func nextID(id string) (string, bool) {
	var ms, seq uint64
	if _, err := fmt.Sscanf(id, "%d-%d", &ms, &seq); err != nil || ms == math.MaxUint64 && seq == math.MaxUint64 {
		return "", false
	}
	if seq++; seq == 0 {
		ms++
	}
	return fmt.Sprintf("%d-%d", ms, seq), true
}

func sameReply(a, b client.Value) bool {
	return a.Kind == b.Kind && a.Nil == b.Nil && bytes.Equal(a.Text, b.Text) &&
		slices.EqualFunc(a.Elems, b.Elems, sameReply)
}

// sameScores compares members and scores. It parses the scores, because servers format the same score differently.
func sameScores(a, b []client.Value) bool {
	if len(a) != len(b) || len(a)%2 != 0 {
		return false
	}
	for i := 0; i < len(a); i += 2 {
		x, errX := strconv.ParseFloat(string(a[i+1].Text), 64)
		y, errY := strconv.ParseFloat(string(b[i+1].Text), 64)
		if !sameReply(a[i], b[i]) || errX != nil || errY != nil || x != y {
			return false
		}
	}
	return true
}

// sameFields compares the named fields of two replies. It skips any field that the source's reply lacks, because older
// servers report fewer fields.
func sameFields(sourceReply, localReply client.Value, names ...string) bool {
	a, b := replyFields(sourceReply), replyFields(localReply)
	maps.DeleteFunc(a, func(name string, v client.Value) bool {
		return !slices.Contains(names, name) || sameReply(v, b[name])
	})
	return len(a) == 0
}

// replyFields converts a flat reply of alternating names and values to a map.
func replyFields(v client.Value) map[string]client.Value {
	byName := map[string]client.Value{}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		byName[string(v.Elems[i].Text)] = v.Elems[i+1]
	}
	return byName
}

// libraryCodes returns the distinct library codes in replies to FUNCTION LIST WITHCODE, sorted.
func libraryCodes(lists []client.Value) (codes []string) {
	for _, list := range lists {
		for _, library := range list.Elems {
			codes = append(codes, string(replyFields(library)["library_code"].Text))
		}
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// replyElem returns element i of an array reply, or the zero Value if there is none.
func replyElem(v client.Value, i int) client.Value {
	if i >= len(v.Elems) {
		return client.Value{}
	}
	return v.Elems[i]
}

// replyInt returns the integer in a reply, or 0 if the reply is not an integer.
func replyInt(v client.Value) int64 {
	n, _ := strconv.ParseInt(string(v.Text), 10, 64)
	return n
}

// sameHyperLogLog reports whether two strings are HyperLogLogs with equal registers. Their bytes can still differ,
// because the encoding depends on hll-sparse-max-bytes and the header caches the last count.
func sameHyperLogLog(sourceReply, localReply []client.Value) bool {
	a, b := decodeHLLRegisters(string(sourceReply[1].Text)), decodeHLLRegisters(string(localReply[1].Text))
	return a != nil && bytes.Equal(a, b)
}

// decodeHLLRegisters returns the registers of a HyperLogLog, or nil if text is not a HyperLogLog. It deliberately
// avoids package hyperloglog, so that the check is independent of the code that it verifies.
func decodeHLLRegisters(text string) []byte {
	const header, count, bits = 16, 1 << 14, 6
	if len(text) < header || !strings.HasPrefix(text, "HYLL") {
		return nil
	}
	var values []byte
	switch body, encoding := text[header:]+"\x00", text[4]; {
	case encoding == 0 && len(body)-1 == count*bits/8: // dense
		for bit := 0; bit < count*bits; bit += bits {
			values = append(values, byte((uint(body[bit/8])|uint(body[bit/8+1])<<8)>>(bit%8))&(1<<bits-1))
		}
	case encoding == 1: // sparse: runs of registers with the same value
		for i := 0; i < len(body)-1 && len(values) <= count; i++ {
			value, run := byte(0), int(body[i]&0x3F)
			if body[i]&0x80 != 0 {
				value, run = body[i]>>2&0x1F+1, int(body[i]&3)
			} else if body[i]&0x40 != 0 {
				i++
				run = run<<8 | int(body[i])
			}
			values = append(values, bytes.Repeat([]byte{value}, run+1)...)
		}
	}
	if len(values) != count {
		return nil
	}
	return values
}
