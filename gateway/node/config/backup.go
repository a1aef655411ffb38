package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/shard/storage/objectstore/location"
)

// BackupURL is the setting that turns continuous backup on.
const BackupURL = "backup-url"

// Backup holds the settings of continuous backup.
type Backup struct {
	URL                 string // empty if backups are off
	Interval, Retention time.Duration
	BacklogBytes        int64 // the limit for all backlogs on one node
}

// The backlog's limit if backup-backlog-size is 0: a share of maxmemory but at least minBacklogBytes, or
// defaultBacklogBytes without maxmemory.
const (
	backlogShare        = 10
	minBacklogBytes     = 1 << 20
	defaultBacklogBytes = 512 << 20
)

func (s *Store) backup() Backup {
	limit := cmp.Or(s.number("backup-backlog-size"), s.maxMemory()/backlogShare, defaultBacklogBytes)
	return Backup{
		URL: s.text(BackupURL), BacklogBytes: max(limit, minBacklogBytes),
		Interval: time.Duration(s.number("backup-interval")), Retention: time.Duration(s.number("backup-retention")),
	}
}

// archivable reports whether p is a cluster-wide setting that CONFIG SET can change. It excludes those whose values are
// free text, because they include passwords.
func (p *parameter) archivable() bool {
	_, freeText := p.kind.(plainText)
	return !freeText && !p.internal && p.scope == scopeCluster && !p.immutable && p.fixedReason == "" &&
		p.noEffectReason == ""
}

// IsArchivable reports whether Archivable can return a setting with exactly this name.
func IsArchivable(name string) bool {
	return slices.ContainsFunc(parameters, func(p parameter) bool { return p.name == name && p.archivable() })
}

// Unarchived returns the value that a setting has if Store.Archivable leaves it out. ok is false unless IsArchivable.
func Unarchived(name string) (value string, ok bool) {
	for i := range parameters {
		if p := &parameters[i]; p.name == name && p.archivable() {
			return p.standard().text, true
		}
	}
	return "", false
}

// Archivable returns the settings that belong in a backup and differ from their defaults, by name.
func (s *Store) Archivable() map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	settings := map[string][]byte{}
	for i := range parameters {
		p := &parameters[i]
		if !p.archivable() {
			continue
		}
		if s.values[p] != p.standard() {
			settings[p.name] = []byte(s.values[p].text)
		}
	}
	return settings
}

// storeURL is the kind for the location of an objectstore.Store. It may be empty.
type storeURL struct{}

func (storeURL) parse(_ value, text string) (value, string) {
	if text == "" {
		return value{}, ""
	}
	if _, err := location.Parse(text); err != nil {
		return value{}, "argument " + err.Error()
	}
	return value{text: cmp.Or(strings.TrimRight(text, "/"), text)}, ""
}

// duration is the kind for a bounded time with a unit, such as 500ms, 2s, 12h or 7d. Its number is in nanoseconds.
type duration struct{ min, max time.Duration }

const day = 24 * time.Hour

func (k duration) parse(_ value, text string) (value, string) {
	d, err := time.ParseDuration(text)
	if digits, inDays := strings.CutSuffix(text, "d"); inDays {
		var days uint64
		days, err = strconv.ParseUint(digits, 10, 16)
		d = time.Duration(days) * day
	}
	switch {
	case err != nil:
		return value{}, "argument must be a time with a unit, such as 500ms, 2s, 12h or 7d"
	case d < k.min || d > k.max:
		return value{}, fmt.Sprintf("argument must be between %s and %s inclusive", formatDuration(k.min),
			formatDuration(k.max))
	}
	return value{formatDuration(d), int64(d)}, ""
}

// formatDuration uses the largest unit of which d is a multiple.
func formatDuration(d time.Duration) string {
	for _, unit := range []struct {
		length time.Duration
		suffix string
	}{{day, "d"}, {time.Hour, "h"}, {time.Minute, "m"}, {time.Second, "s"}} {
		if d%unit.length == 0 {
			return strconv.FormatInt(int64(d/unit.length), 10) + unit.suffix
		}
	}
	return d.String()
}
