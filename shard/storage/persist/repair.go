package persist

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/storage/framing"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// damagedSuffix is appended to the name of a damaged file that Repair has set aside.
const damagedSuffix = ".damaged"

// repairedFlag, in the durable field of a checkpoint's first frame, means that Repair has dropped part of the
// checkpoint. Logged changes that depend on the missing part are skipped.
const repairedFlag = 1

// Damage describes a damaged file.
type Damage struct {
	File string
	// Description says which data is lost, in human-readable form.
	Description string
}

// Repair makes a damaged directory readable again. It truncates the journal at the first damage and drops unreadable
// frames from checkpoints. The damaged files are kept under another name. With dryRun, it changes nothing and only
// reports what would be lost. No process may be using the directory.
//
// If data is lost, the store is marked as damaged; see Store.Condition. The mark is written first, so that an
// interrupted repair cannot hide the loss.
func Repair(fs vfs.FS, dryRun bool) ([]Damage, error) {
	damage, err := repairFiles(fs, true)
	if err != nil || dryRun {
		return damage, err
	}
	if slices.ContainsFunc(damage, func(d Damage) bool { return d.File != boundsName && d.File != identityName }) {
		if err := writeCondition(fs, repairedText); err != nil {
			return nil, err
		}
	}
	return repairFiles(fs, false)
}

func repairFiles(fs vfs.FS, dryRun bool) ([]Damage, error) {
	r := &repair{fs: fs, dryRun: dryRun, neededFrom: math.MaxUint64}
	names, err := fs.List()
	if err != nil {
		return nil, err
	}
	if names, err = r.repairMetadata(names); err != nil {
		return r.damage, err
	}
	l := &loader{opts: Options{FS: fs}}
	names = slices.DeleteFunc(names, func(n string) bool { return strings.HasSuffix(n, tempSuffix) })
	if err := l.find(names); err != nil {
		return nil, err
	}
	for _, id := range l.checkpoints { // iteration order does not matter
		if err := r.repairCheckpoint(id); err != nil {
			return r.damage, err
		}
	}
	slices.SortFunc(r.damage, func(a, b Damage) int { return strings.Compare(a.File, b.File) })
	if err := r.repairJournalAndBounds(l.segments); err != nil {
		return r.damage, err
	}
	if dryRun {
		return r.damage, nil
	}
	return r.damage, fs.SyncDir()
}

type repair struct {
	fs     vfs.FS
	dryRun bool
	damage []Damage
	// bounds is the zero value if the file is missing, or if boundsUnreadable is set.
	bounds           journalBounds
	boundsUnreadable bool
	// lastCheckpoint is the highest offset of any checkpoint. The journal must continue from there.
	lastCheckpoint uint64
	// neededFrom is the offset at which the journal must start, or math.MaxUint64 if the directory needs none.
	neededFrom uint64
}

// repairMetadata reads the bounds, restores the identity from them if necessary, and removes what a rebuild has left
// behind. It returns the names of the remaining files.
func (r *repair) repairMetadata(names []string) (valid []string, err error) {
	id, err := loadID(r.fs, names)
	badID := errors.Is(err, ErrCorrupt)
	if err != nil && !badID {
		return nil, err
	}
	r.bounds, err = readBounds(r.fs, names, id)
	if r.boundsUnreadable = errors.Is(err, ErrCorrupt); err != nil && !r.boundsUnreadable {
		return nil, err
	}
	if badID && r.bounds.directory != 0 {
		r.damage = append(r.damage, Damage{identityName, "no data is lost, because the ID has a second copy"})
	} else if badID {
		r.damage = append(r.damage, Damage{identityName, "the ID is lost, so the cluster will not accept this data"})
	}
	files := splitAtMarks(names, r.bounds)
	if r.dryRun {
		return files.valid, nil
	}
	if badID {
		if err := writeID(r.fs, cmp.Or(r.bounds.directory, newID())); err != nil {
			return nil, err
		}
	}
	if err := removeDurably(r.fs, files.void); err != nil {
		return nil, err
	}
	// The marks of a finished rebuild would void its checkpoints if the bounds were set aside. Open needs the others.
	return files.valid, removeDurably(r.fs, slices.DeleteFunc(files.marks, func(name string) bool {
		offset, _ := parseOffsetName(markPattern, name)
		return offset >= r.bounds.end
	}))
}

// intactFrames returns the readable frames of a file and the number of unreadable bytes between them. sequential means
// that the frames carry increasing frame numbers instead of offsets.
func intactFrames(b []byte, magic string, sequential bool) (frames []framing.Frame, lost int) {
	at := 0
	if bytes.HasPrefix(b, []byte(magic)) {
		at = len(magic)
	}
	last := uint64(0)
	for at < len(b) {
		f, ok := frameAt(b[at:], last, sequential)
		if !ok {
			at++
			lost++
			continue
		}
		frames, last, at = append(frames, f), f.End, at+f.Size()
	}
	return frames, lost
}

// frameAt reports whether b starts with a valid frame that can follow the frame whose End is last.
func frameAt(b []byte, last uint64, sequential bool) (framing.Frame, bool) {
	f, ok := framing.Parse(b, last, last+framing.MaxOffsetJump)
	return f, ok && (!sequential || f.End > last)
}

// repairCheckpoint drops the unreadable frames from a checkpoint.
func (r *repair) repairCheckpoint(id checkpointID) error {
	n, name := id.shard, id.name()
	b, err := r.fs.ReadFile(name)
	if err != nil {
		return err
	}
	r.lastCheckpoint, r.neededFrom = max(r.lastCheckpoint, id.offset), min(r.neededFrom, id.offset)
	frames, lost := intactFrames(b, checkpointMagic, true)
	if lost == 0 && len(frames) > 2 && frames[len(frames)-1].End == uint64(len(frames)) &&
		len(frames[len(frames)-2].Body) == 0 {
		return nil
	}
	var meta checkpointMeta
	hasMeta := false
	var data [][]byte
	for _, f := range frames {
		var other checkpointMeta
		switch {
		case len(f.Body) == 0:
		case (f.End == 1 || len(f.Body) == len(meta.encode())) && other.decode(f.Body) && other.Shard == n:
			meta, hasMeta = other, true // the last metadata frame is the most complete
		default:
			data = append(data, f.Body)
		}
	}
	description := fmt.Sprintf("about %d bytes of shard %d are lost, out of %d", max(lost, 1), n, len(b))
	if !hasMeta {
		description = fmt.Sprintf("all keys of shard %d are lost", n)
	}
	if id.role != rolePrimary {
		description += " (from a replica, which matters only if this node has been promoted for the shard)"
	}
	r.damage = append(r.damage, Damage{name, description})
	if r.dryRun {
		return nil
	}
	if !hasMeta {
		return r.fs.Rename(name, name+damagedSuffix)
	}
	meta.Position, meta.Offset = id.position, id.offset
	return r.replace(name, func(w *checkpointFile) error {
		if _, err := w.Write([]byte(checkpointMagic)); err != nil {
			return err
		}
		w.flag = repairedFlag
		for _, body := range slices.Concat([][]byte{meta.encode()}, data, [][]byte{nil, meta.encode()}) {
			if err := w.write(body); err != nil {
				return err
			}
		}
		return nil
	})
}

// replace sets a damaged file aside and writes a new one in its place.
func (r *repair) replace(name string, write func(w *checkpointFile) error) error {
	f, err := r.fs.Create(name + tempSuffix)
	if err != nil {
		return err
	}
	if err = write(&checkpointFile{File: f}); err == nil {
		err = f.Sync()
	}
	_ = f.Close()
	if err == nil {
		err = r.fs.Rename(name, name+damagedSuffix)
	}
	if err == nil {
		err = r.fs.Rename(name+tempSuffix, name)
	}
	return err
}

// repairJournalAndBounds repairs the journal, and sets its bounds aside if they are unreadable or no longer true.
func (r *repair) repairJournalAndBounds(segments []segment) error {
	bounds, unreadable := r.bounds, r.boundsUnreadable
	if bounds.directory != 0 {
		r.neededFrom = min(r.neededFrom, bounds.start)
	}
	if len(segments) > 0 {
		r.neededFrom = min(r.neededFrom, segments[0].start)
	}
	reported := len(r.damage)
	kept, end, err := r.repairJournal(segments)
	if err != nil {
		return err
	}
	outOfBounds := bounds.check(kept, end) != nil
	tooShort := end < r.lastCheckpoint || len(kept) == 0 && r.neededFrom != math.MaxUint64
	if (outOfBounds || tooShort) && len(r.damage) == reported {
		r.damage = append(r.damage, Damage{"*.log",
			fmt.Sprintf("an unknown number of changes are lost, because the journal is missing from offset %d", end)})
	}
	if unreadable {
		r.damage = append(r.damage, Damage{boundsName, "no data is lost, but missing segments cannot be detected"})
	}
	if r.dryRun {
		return nil
	}
	if tooShort {
		err = r.extendToCheckpoints(kept, end)
	}
	if err == nil && (unreadable || outOfBounds) {
		err = r.fs.Rename(boundsName, boundsName+damagedSuffix)
	}
	return err
}

// appendGap appends the frame that continues the journal from the offset end, past all checkpoints.
func (r *repair) appendGap(dst []byte, end uint64) []byte {
	return (&Entry{Kind: kindGap}).appendFrame(dst, max(end, r.lastCheckpoint), 0)
}

// extendToCheckpoints adds a segment without records, which continues the journal from end to the latest checkpoint.
func (r *repair) extendToCheckpoints(kept []segment, end uint64) error {
	if n := len(kept); n > 0 { // Open accepts a torn write only at the end of the journal.
		if err := r.fs.Truncate(kept[n-1].name(), kept[n-1].size); err != nil {
			return err
		}
	}
	name, data := segment{start: end}.name(), r.appendGap([]byte(journalMagic), end)
	return vfs.WriteAtomic(r.fs, name, name+tempSuffix, vfs.Contents(data))
}

// repairJournal truncates the journal at the first damage. It leaves a torn write in the last segment for Open to
// remove. It returns the segments that remain, with their readable sizes, and the offset at which they end.
func (r *repair) repairJournal(segments []segment) (kept []segment, end uint64, err error) {
	end, truncated := r.neededFrom, false
	for i, seg := range segments {
		b, err := r.fs.ReadFile(seg.name())
		if err != nil {
			return nil, 0, err
		}
		if truncated || seg.start != end {
			truncated = true
			r.damage = append(r.damage, Damage{
				seg.name(),
				fmt.Sprintf("%d bytes of changes are lost because they follow a damaged or missing part of "+
					"the journal", len(b)),
			})
			if !r.dryRun {
				if err := r.fs.Rename(seg.name(), seg.name()+damagedSuffix); err != nil {
					return nil, 0, err
				}
			}
			continue
		}
		intactLen, last := intactPrefix(b, end)
		kept = append(kept, segment{start: seg.start, size: int64(intactLen)})
		if end = last; intactLen == len(b) || i == len(segments)-1 && framing.IsTornWrite(b[intactLen:], end) {
			continue
		}
		truncated = true
		r.damage = append(r.damage,
			Damage{seg.name(),
				fmt.Sprintf("%d bytes of changes are lost, starting at byte %d", len(b)-intactLen, intactLen)})
		if err := r.truncate(seg, b[:intactLen], end); err != nil {
			return nil, 0, err
		}
		end = max(end, r.lastCheckpoint)
	}
	return kept, end, nil
}

// intactPrefix returns the length of the readable prefix of a segment, and the offset at its end.
func intactPrefix(b []byte, end uint64) (intactLen int, last uint64) {
	if !bytes.HasPrefix(b, []byte(journalMagic)) {
		return 0, end
	}
	for intactLen = len(journalMagic); ; {
		f, ok := frameAt(b[intactLen:], end, false)
		if !ok {
			return intactLen, end
		}
		intactLen, end = intactLen+f.Size(), f.End
	}
}

// truncate replaces a segment with its readable prefix. The journal continues after the latest checkpoint.
func (r *repair) truncate(seg segment, intact []byte, end uint64) error {
	if r.dryRun {
		return nil
	}
	return r.replace(seg.name(), func(w *checkpointFile) error {
		if len(intact) == 0 {
			intact = []byte(journalMagic)
		}
		_, err := w.Write(r.appendGap(slices.Clone(intact), end))
		return err
	})
}
