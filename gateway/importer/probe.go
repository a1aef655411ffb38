package importer

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/wire"
)

const (
	// pageElements and pageBytes are how much of a collection and of a string one probe reads. A HyperLogLog fits into
	// one page.
	pageElements = 256
	pageBytes    = 64 << 10
	// expiryTolerance is by how many milliseconds two remaining times may differ, if the source has no PEXPIRETIME.
	expiryTolerance = 5000
)

// The ways in which a key can differ.
const (
	missingHere  = "is missing here"
	onlyHere     = "is only here"
	otherValue   = "has another value"
	otherExpiry  = "expires at another time"
	otherLibrary = "the libraries of functions differ"
)

// probeKind says what a probe reads.
type probeKind int

const (
	probeKey probeKind = iota // the type and the expiry
	probeString
	probeList
	probeSet
	probeHash
	probeSortedSet
	probeStream // the counters and the consumer groups
	probeEntries
	probePending
	probeLibraries
)

// probeKinds has the first probe of the value for each reply of TYPE. Any other type counts as a difference.
var probeKinds = map[string]probeKind{
	"string": probeString, "list": probeList, "set": probeSet, "hash": probeHash, "zset": probeSortedSet,
	"stream": probeStream,
}

// probe is one bounded read of a key, whose results must agree between the source and the cluster.
type probe struct {
	kind  probeKind
	key   string
	group string // of probePending
	// cursor is where the page begins in a hash, a set or a stream, and lastID where a stream ended at its first probe.
	cursor, lastID string
	// offset is where the page begins in a string, a list or a sorted set, and length how long that was at its first
	// probe. Pages end at length and lastID, so that a check of a value that keeps growing ends too.
	offset, length int64
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }

// sourceRequests returns the commands that the source is sent. relative says that it lacks PEXPIRETIME.
func (p probe) sourceRequests(relative bool) []request {
	k, from, to, count := p.key, itoa(p.offset), itoa(p.offset+pageElements-1), itoa(pageElements)
	switch p.kind {
	case probeKey:
		if relative {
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
	case probeStream:
		return []request{{"XINFO", "STREAM", k}, {"XINFO", "GROUPS", k}}
	case probeEntries:
		return []request{{"XRANGE", k, p.cursor, p.lastID, "COUNT", count}}
	case probePending:
		return []request{{"XPENDING", k, p.group, p.cursor, p.lastID, count}}
	default:
		return []request{{"FUNCTION", "LIST", "WITHCODE"}}
	}
}

// localRequests returns the commands that the cluster is sent, given the source's replies. The order of a hash or a
// set differs between servers, so the cluster is asked for the elements that the source has returned.
func (p probe) localRequests(there []wire.Value, relative bool) []request {
	requests := p.sourceRequests(relative)
	if p.kind != probeSet && p.kind != probeHash {
		return requests
	}
	lookup, step := request{"SMISMEMBER", p.key}, 1
	if p.kind == probeHash {
		lookup[0], step = "HMGET", 2
	}
	page := element(there[1], 1).Elems
	if len(page) == 0 {
		return requests[:1]
	}
	for i := 0; i < len(page); i += step {
		lookup = append(lookup, string(page[i].Text))
	}
	return []request{requests[0], lookup}
}

// difference says how the replies of the source and of the cluster differ, or returns "" if they agree.
func (p probe) difference(there, here []wire.Value, relative bool) string {
	switch {
	case p.kind == probeKey:
		return keyDifference(there, here, relative)
	case p.kind == probeLibraries:
		if !slices.Equal(libraryCodes(there[0]), libraryCodes(here[0])) {
			return otherLibrary
		}
	case there[0].Kind == wire.Error || here[0].Kind == wire.Error: // the key was replaced after its type was read
		if there[0].Kind != here[0].Kind {
			return otherValue
		}
	case !p.samePage(there, here):
		return otherValue
	}
	return ""
}

func keyDifference(there, here []wire.Value, relative bool) string {
	typeThere, typeHere := string(there[0].Text), string(here[0].Text)
	expiryThere, expiryHere := integer(there[1]), integer(here[1])
	now, tolerance := time.Now().UnixMilli(), int64(0)
	if relative {
		now, tolerance = 0, expiryTolerance
	}
	_, known := probeKinds[typeThere]
	switch {
	case typeThere == "none" && (typeHere == "none" || expiryHere >= 0 && expiryHere <= now):
		return "" // the source hides a key that has expired, and the cluster keeps it until the source deletes it
	case typeThere == "none":
		return onlyHere
	case !known:
		return fmt.Sprintf("has the type %.40q, which cannot be compared", typeThere)
	case typeHere == "none":
		return missingHere
	case typeThere != typeHere:
		return otherValue
	case (expiryThere < 0) != (expiryHere < 0) || max(expiryThere-expiryHere, expiryHere-expiryThere) > tolerance:
		return otherExpiry
	}
	return ""
}

func (p probe) samePage(there, here []wire.Value) bool {
	switch p.kind {
	case probeString:
		return slices.EqualFunc(there, here, sameReply) || p.offset == 0 && sameHyperLogLog(there, here)
	case probeSortedSet:
		return sameReply(there[0], here[0]) && sameScores(there[1].Elems, here[1].Elems)
	case probeSet, probeHash:
		page := element(there[1], 1).Elems
		return sameReply(there[0], here[0]) && (len(page) == 0 || p.hasAll(page, here[1].Elems))
	case probeStream:
		return sameFields(there[0], here[0], "length", "last-generated-id", "max-deleted-entry-id", "entries-added") &&
			slices.EqualFunc(there[1].Elems, here[1].Elems, func(a, b wire.Value) bool {
				return sameFields(a, b, "name", "last-delivered-id", "pending")
			})
	case probePending: // Redis replicates neither the time nor the count of a repeated delivery
		return slices.EqualFunc(there[0].Elems, here[0].Elems, func(a, b wire.Value) bool {
			return sameReply(element(a, 0), element(b, 0)) && sameReply(element(a, 1), element(b, 1))
		})
	default:
		return slices.EqualFunc(there, here, sameReply)
	}
}

// hasAll reports whether the reply to SMISMEMBER or HMGET confirms every element of a page of SSCAN or HSCAN.
func (p probe) hasAll(page, found []wire.Value) bool {
	if p.kind == probeSet {
		return len(found) == len(page) && !slices.ContainsFunc(found, func(v wire.Value) bool { return integer(v) != 1 })
	}
	for i, v := range found {
		if 2*i+1 >= len(page) || !sameReply(page[2*i+1], v) {
			return false
		}
	}
	return 2*len(found) == len(page)
}

// next returns the probes that follow from the source's replies.
func (p probe) next(there []wire.Value) []probe {
	more := false
	switch p.kind {
	case probeKey:
		p.kind, more = probeKinds[string(there[0].Text)]
	case probeString, probeList, probeSortedSet:
		step := int64(pageElements)
		if p.kind == probeString {
			step = pageBytes
		}
		p.offset, p.length = p.offset+step, cmp.Or(p.length, integer(there[0]))
		more = p.offset < p.length
	case probeSet, probeHash:
		p.cursor = string(element(there[1], 0).Text)
		more = p.cursor != "0" && p.cursor != ""
	case probeStream:
		return p.streamProbes(there)
	case probeEntries, probePending:
		if page := there[0].Elems; len(page) == pageElements {
			p.cursor, more = nextID(string(element(page[len(page)-1], 0).Text))
		}
	}
	if !more {
		return nil
	}
	return []probe{p}
}

func (p probe) streamProbes(there []wire.Value) []probe {
	last, exists := fields(there[0])["last-generated-id"]
	if !exists {
		return nil
	}
	all := []probe{{kind: probeEntries, key: p.key, cursor: "-", lastID: string(last.Text)}}
	for _, g := range there[1].Elems {
		if about := fields(g); integer(about["pending"]) > 0 {
			all = append(all, probe{kind: probePending, key: p.key, group: string(about["name"].Text), cursor: "-", lastID: "+"})
		}
	}
	return all
}

// nextID returns the stream ID that follows id, if there is one. Servers before Redis 6.2 have no exclusive ranges.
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

func sameReply(a, b wire.Value) bool {
	return a.Kind == b.Kind && a.Nil == b.Nil && bytes.Equal(a.Text, b.Text) && slices.EqualFunc(a.Elems, b.Elems, sameReply)
}

// sameScores compares members and scores. Servers print the same score with different digits.
func sameScores(a, b []wire.Value) bool {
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

// sameFields compares the named fields of two replies. It skips those that the source is too old to have.
func sameFields(there, here wire.Value, names ...string) bool {
	a, b := fields(there), fields(here)
	maps.DeleteFunc(a, func(name string, v wire.Value) bool { return !slices.Contains(names, name) || sameReply(v, b[name]) })
	return len(a) == 0
}

// fields returns the values of a reply that alternates between names and values.
func fields(v wire.Value) map[string]wire.Value {
	all := map[string]wire.Value{}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		all[string(v.Elems[i].Text)] = v.Elems[i+1]
	}
	return all
}

func libraryCodes(list wire.Value) (codes []string) {
	for _, library := range list.Elems {
		codes = append(codes, string(fields(library)["library_code"].Text))
	}
	slices.Sort(codes)
	return codes
}

// element returns an element of an array, or the zero Value if there is none.
func element(v wire.Value, i int) wire.Value {
	if i >= len(v.Elems) {
		return wire.Value{}
	}
	return v.Elems[i]
}

// integer returns the number in a reply, or 0.
func integer(v wire.Value) int64 {
	n, _ := strconv.ParseInt(string(v.Text), 10, 64)
	return n
}

// sameHyperLogLog reports whether two strings are HyperLogLogs with equal registers. Their bytes can still differ,
// because the encoding depends on hll-sparse-max-bytes and the header caches the last count.
func sameHyperLogLog(there, here []wire.Value) bool {
	a, b := registers(string(there[1].Text)), registers(string(here[1].Text))
	return a != nil && bytes.Equal(a, b)
}

// registers decodes a HyperLogLog, or returns nil if text is none. It deliberately does not use the data type's code.
func registers(text string) []byte {
	const header, count, bits = 16, 1 << 14, 6
	if len(text) < header || !strings.HasPrefix(text, "HYLL") {
		return nil
	}
	var values []byte
	switch body, encoding := text[header:]+"\x00", text[4]; {
	case encoding == 0 && len(body)-1 == count*bits/8: // dense
		for at := 0; at < count*bits; at += bits {
			values = append(values, byte((uint(body[at/8])|uint(body[at/8+1])<<8)>>(at%8))&(1<<bits-1))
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
