package command

import (
	"slices"
)

// keyFinder appends a command's keys to dst. It is needed when the command's key specs cannot fully describe them. args
// has at least as many elements as the command's arity requires.
type keyFinder func(args [][]byte, dst []KeyPos) []KeyPos

// keyFinders covers the commands whose key specs are unknown, incomplete or have variable flags. Redis uses dedicated
// functions for the same commands.
var keyFinders = map[string]keyFinder{
	"sort":     sortKeys,
	"sort_ro":  sortReadKeys,
	"migrate":  migrateKeys,
	"set":      setKeys,
	"delex":    delexKeys,
	"bitfield": bitfieldKeys,
	"pfmerge":  pfmergeKeys,
}

// sortReadKeys finds the key being sorted. The keys that BY and GET read depend on the sorted elements, so they cannot
// be known in advance.
func sortReadKeys(_ [][]byte, dst []KeyPos) []KeyPos {
	return append(dst, KeyPos{1, RO | Access})
}

// sortKeys finds the key being sorted and the destination of the last STORE option.
func sortKeys(args [][]byte, dst []KeyPos) []KeyPos {
	dst = sortReadKeys(args, dst)
	store := 0
	for i := 2; i < len(args); i++ {
		switch {
		case equalFold(args[i], "limit"):
			i += 2
		case equalFold(args[i], "get"), equalFold(args[i], "by"):
			i++
		case equalFold(args[i], "store") && i+1 < len(args):
			store = i + 1 // do not skip the destination: Redis parses "STORE STORE x" as storing to x
		}
	}
	if store > 0 {
		dst = append(dst, KeyPos{store, OW | Update})
	}
	return dst
}

// migrateKeyArg is the position of MIGRATE's key, which is empty when the KEYS option is used. migrateFirstOption is
// the position of its first option.
const (
	migrateKeyArg      = 3
	migrateFirstOption = 6
)

func migrateKeys(args [][]byte, dst []KeyPos) []KeyPos {
	first, end := migrateKeyArg, migrateKeyArg+1
	for i := migrateFirstOption; i < len(args); i++ {
		if equalFold(args[i], "keys") {
			if len(args[migrateKeyArg]) > 0 {
				return dst // both forms were given, which the handler rejects
			}
			first, end = i+1, len(args)
			break
		}
		switch {
		case equalFold(args[i], "auth"):
			i++
		case equalFold(args[i], "auth2"):
			i += 2
		}
	}
	for pos := first; pos < end; pos++ {
		dst = append(dst, KeyPos{pos, RW | Access | Delete})
	}
	return dst
}

// setKeys finds the key of SET, whose access flags depend on the GET option and on comparisons.
func setKeys(args [][]byte, dst []KeyPos) []KeyPos {
	access := OW | Update
	for _, option := range args[3:] {
		if equalFold(option, "get") {
			return append(dst, KeyPos{1, RW | Access | Update})
		}
		if isComparison(option) {
			access = RW | Update
		}
	}
	return append(dst, KeyPos{1, access})
}

// delexKeys finds the key of DELEX, whose value is read only for a comparison.
func delexKeys(args [][]byte, dst []KeyPos) []KeyPos {
	if slices.ContainsFunc(args[2:], isComparison) {
		return append(dst, KeyPos{1, RW | Delete})
	}
	return append(dst, KeyPos{1, RM | Delete})
}

// isComparison reports whether an option of SET or DELEX compares the key's value with an argument.
func isComparison(option []byte) bool {
	return equalFold(option, "ifeq") || equalFold(option, "ifne") || equalFold(option, "ifdeq") ||
		equalFold(option, "ifdne")
}

// bitfieldKeys finds the key of BITFIELD, which is read-only if no operation can write.
func bitfieldKeys(args [][]byte, dst []KeyPos) []KeyPos {
	for i := 2; i < len(args); i++ {
		rest := len(args) - i - 1
		switch {
		case equalFold(args[i], "get") && rest >= 2:
			i += 2
		case equalFold(args[i], "overflow") && rest >= 1:
			i++
		default:
			return append(dst, KeyPos{1, RW | Access | Update})
		}
	}
	return append(dst, KeyPos{1, RO | Access})
}

// pfmergeKeys finds the destination of PFMERGE and its sources. The key specs do not suffice if there are no sources.
func pfmergeKeys(args [][]byte, dst []KeyPos) []KeyPos {
	dst = append(dst, KeyPos{1, RW | Access | Insert})
	for pos := 2; pos < len(args); pos++ {
		dst = append(dst, KeyPos{pos, RO | Access})
	}
	return dst
}
