package config

import (
	"strings"

	"github.com/troupedb/troupe/shard/engine"
)

// notifyModule is the class of module events, "d". Troupe has no modules, but it accepts and reports the class because
// clients set it.
const notifyModule engine.Class = 1 << 15

// eventClasses lists the classes that "A" stands for, in the order in which CONFIG GET prints them. The remaining
// flags, which are printed after them, are in eventTargets.
var eventClasses = []struct {
	letter rune
	class  engine.Class
}{
	{'g', engine.NotifyGeneric}, {'$', engine.NotifyString}, {'l', engine.NotifyList}, {'s', engine.NotifySet},
	{'h', engine.NotifyHash}, {'z', engine.NotifyZSet}, {'x', engine.NotifyExpired}, {'e', engine.NotifyEvicted},
	{'t', engine.NotifyStream}, {'d', notifyModule}, {'a', engine.NotifyArray},
}

var eventTargets = []struct {
	letter rune
	class  engine.Class
}{
	{'K', engine.NotifyKeyspace}, {'E', engine.NotifyKeyevent}, {'m', engine.NotifyMiss},
}

// newKeyLetter selects new-key events. It is the only class that is printed along with eventClasses but is not included
// in "A".
const newKeyLetter = 'n'

// keyspaceEvents is the kind for notify-keyspace-events.
type keyspaceEvents struct{}

func (keyspaceEvents) parse(_ value, text string) (value, string) {
	var set engine.Class
	for _, letter := range text {
		class := eventClass(letter)
		if class == 0 {
			return value{}, "Invalid event class character. Use 'Ag$lshzxeKEtmdna'."
		}
		set |= class
	}
	return value{formatEvents(set), int64(set)}, ""
}

func eventClass(letter rune) engine.Class {
	switch letter {
	case 'A':
		return allEvents()
	case newKeyLetter:
		return engine.NotifyNew
	}
	for _, c := range eventClasses {
		if c.letter == letter {
			return c.class
		}
	}
	for _, c := range eventTargets {
		if c.letter == letter {
			return c.class
		}
	}
	return 0
}

func allEvents() (all engine.Class) {
	for _, c := range eventClasses {
		all |= c.class
	}
	return all
}

// displayEvents returns the text that CONFIG GET reports. Like Redis, it omits "n" next to "A", although new-key events
// stay enabled.
func displayEvents(set engine.Class) string {
	if all := allEvents(); set&all == all {
		set &^= engine.NotifyNew
	}
	return formatEvents(set)
}

// formatEvents returns a text that parses to the same set.
func formatEvents(set engine.Class) string {
	var b strings.Builder
	if all := allEvents(); set&all == all {
		b.WriteByte('A')
	} else {
		for _, c := range eventClasses {
			if set&c.class != 0 {
				b.WriteRune(c.letter)
			}
		}
	}
	if set&engine.NotifyNew != 0 {
		b.WriteRune(newKeyLetter)
	}
	for _, c := range eventTargets {
		if set&c.class != 0 {
			b.WriteRune(c.letter)
		}
	}
	return b.String()
}
