package config

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/engine"
)

// eventLetter is a letter of notify-keyspace-events.
type eventLetter struct {
	letter rune
	class  engine.Class
}

// eventLetters lists the letters other than "A", in the order in which CONFIG GET prints them.
var eventLetters = []eventLetter{
	{'g', engine.NotifyGeneric}, {'$', engine.NotifyString}, {'l', engine.NotifyList}, {'s', engine.NotifySet},
	{'h', engine.NotifyHash}, {'z', engine.NotifyZSet}, {'x', engine.NotifyExpired}, {'e', engine.NotifyEvicted},
	{'t', engine.NotifyStream}, {'d', engine.NotifyModule}, {'a', engine.NotifyArray},
	{'n', engine.NotifyNew}, {'o', engine.NotifyOverwritten}, {'c', engine.NotifyTypeChanged},
	{'K', engine.NotifyKeyspace}, {'E', engine.NotifyKeyevent}, {'m', engine.NotifyMiss},
	{'S', engine.NotifySubkeyspace}, {'T', engine.NotifySubkeyevent}, {'I', engine.NotifySubkeyspaceItem},
	{'V', engine.NotifySubkeyspaceEvent},
}

// allEvents holds the classes that "A" stands for.
var allEvents = func() (all engine.Class) {
	for _, l := range eventLetters {
		all |= l.class
	}
	return all &^ (engine.NotifyOptIn | engine.NotifyChannels)
}()

// keyspaceEvents is the kind for notify-keyspace-events.
type keyspaceEvents struct{}

func (keyspaceEvents) parse(_ value, text string) (value, string) {
	var set engine.Class
	for _, letter := range text {
		switch i := slices.IndexFunc(eventLetters, func(l eventLetter) bool { return l.letter == letter }); {
		case i >= 0:
			set |= eventLetters[i].class
		case letter == 'A':
			set |= allEvents
		default:
			return value{}, "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'."
		}
	}
	return value{formatEvents(set), int64(set)}, ""
}

// displayEvents returns the text that CONFIG GET reports. Like Redis, it omits "n", "o" and "c" next to "A", although
// those events stay enabled.
func displayEvents(set engine.Class) string {
	if set&allEvents == allEvents {
		set &^= engine.NotifyNew | engine.NotifyOverwritten | engine.NotifyTypeChanged
	}
	return formatEvents(set)
}

// formatEvents returns a text that parses to the same set.
func formatEvents(set engine.Class) string {
	var b strings.Builder
	if set&allEvents == allEvents {
		b.WriteByte('A')
		set &^= allEvents
	}
	for _, l := range eventLetters {
		if set&l.class != 0 {
			b.WriteRune(l.letter)
		}
	}
	return b.String()
}
