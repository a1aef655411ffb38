package archiver

import (
	"errors"
	"time"

	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// This file converts requests and responses to and from their encodings. What a response contributes to a manifest is
// validated when that is created.

var errMalformed = errors.New("malformed backup message")

// maxTextBytes limits the text of a reason or an event.
const maxTextBytes = 1 << 10

func encodeText(text string) []byte { return []byte(text[:min(len(text), maxTextBytes)]) }

func encodeTime(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func decodeTime(millis int64) time.Time {
	if millis == 0 {
		return time.Time{}
	}
	return time.UnixMilli(millis).UTC()
}

func encodePosition(p backlog.Position) *troupev1.BacklogPosition {
	return &troupev1.BacklogPosition{Offset: p.Offset, Checksum: p.Checksum}
}

func decodePosition(m *troupev1.BacklogPosition) backlog.Position {
	return backlog.Position{Offset: m.GetOffset(), Checksum: m.GetChecksum()}
}

func encodeBlob(b archive.Blob) *troupev1.BackupBlob {
	if b == (archive.Blob{}) {
		return nil
	}
	return &troupev1.BackupBlob{Manifest: b.Manifest, Slot: uint32(b.Slot), Id: b.ID, Size: b.Size}
}

func decodeBlob(m *troupev1.BackupBlob, kind archive.BlobKind) archive.Blob {
	if m == nil {
		return archive.Blob{}
	}
	return archive.Blob{Kind: kind, Manifest: m.Manifest, Slot: int(m.Slot), ID: m.Id, Size: m.Size}
}

func encodeOwnership(o *rounds.Ownership) *troupev1.BackupOwnership {
	return &troupev1.BackupOwnership{
		Id: []byte(o.ID), Name: encodeText(o.Name), Point: encodeTime(o.Point), Active: o.Active,
		TakenAt: encodeTime(o.TakenAt),
	}
}

func decodeOwnership(m *troupev1.BackupOwnership) rounds.Ownership {
	return rounds.Ownership{
		ID: string(m.GetId()), Name: string(m.GetName()), Point: decodeTime(m.GetPoint()), Active: m.GetActive(),
		TakenAt: decodeTime(m.GetTakenAt()),
	}
}

func encodeUndo(u *archive.Undo) *troupev1.BackupUndo {
	if u == nil {
		return nil
	}
	return &troupev1.BackupUndo{
		Swaps: u.Swaps, Databases: u.Databases, Slots: u.Slots, Libraries: u.Libraries, Replace: u.Replace,
		Stale: u.Stale, Host: u.Node.Host, Port: uint32(u.Node.Port), Tls: u.Node.TLS, Password: u.Node.Password,
	}
}

func decodeUndo(m *troupev1.BackupUndo) *archive.Undo {
	if m == nil {
		return nil
	}
	return &archive.Undo{
		Swaps: m.Swaps, Databases: m.Databases, Slots: m.Slots, Libraries: m.Libraries, Replace: m.Replace,
		Stale: m.Stale, Node: archive.Endpoint{Host: m.Host, Port: int(m.Port), TLS: m.Tls, Password: m.Password},
	}
}

func encodeRequest(r *rounds.Request) []byte {
	a := &r.Announcement
	m := &troupev1.BackupRequest{
		Step: uint32(r.Step), Round: r.Round, Url: []byte(r.URL), ArchiveId: r.ArchiveID,
		HoldLimitNanos: int64(r.HoldLimit), InlineLimit: uint32(r.InlineLimit),
		Announcement: &troupev1.BackupAnnouncement{
			Condition: uint32(a.Condition), Reason: encodeText(a.Reason), Manifest: a.Manifest, Round: a.Round,
			Point: encodeTime(a.Point), PointAgeNanos: int64(a.PointAge), Owner: encodeOwnership(&a.Owner),
			Demands:     a.Demands,
			RepairCause: encodeText(a.Repair.Cause), RepairFinished: encodeTime(a.Repair.Finished),
			UsageBytes: a.Usage.Bytes, UsageCapacity: a.Usage.Capacity, UsageDailyGrowth: a.Usage.DailyGrowth,
		},
	}
	for _, p := range r.Shards {
		plan := &troupev1.BackupPlan{Shard: uint32(p.Shard), Epoch: p.Epoch, BaseFrom: p.BaseFrom}
		if p.Archived != nil {
			plan.Archived = encodePosition(*p.Archived)
		}
		m.Shards = append(m.Shards, plan)
	}
	return troupev1.Encode(m)
}

func decodeRequest(payload []byte) (r rounds.Request, _ error) {
	var m troupev1.BackupRequest
	if err := troupev1.Decode(payload, &m); err != nil {
		return r, err
	}
	a := m.GetAnnouncement()
	if m.Step == 0 || m.Step > uint32(rounds.ReadClock) || a.GetCondition() > uint32(rounds.Fenced) {
		return r, errMalformed
	}
	r = rounds.Request{
		Step: rounds.Step(m.Step), Round: m.Round, URL: string(m.Url), ArchiveID: m.ArchiveId,
		HoldLimit: time.Duration(m.HoldLimitNanos), InlineLimit: int(m.InlineLimit),
		Announcement: rounds.Announcement{
			Condition: rounds.Condition(a.GetCondition()), Reason: string(a.GetReason()), Manifest: a.GetManifest(),
			Round: a.GetRound(), Point: decodeTime(a.GetPoint()), PointAge: time.Duration(a.GetPointAgeNanos()),
			Owner:   decodeOwnership(a.GetOwner()),
			Demands: a.GetDemands(),
			Repair:  archive.Repair{Cause: string(a.GetRepairCause()), Finished: decodeTime(a.GetRepairFinished())},
			Usage: rounds.Usage{
				Bytes: a.GetUsageBytes(), Capacity: a.GetUsageCapacity(), DailyGrowth: a.GetUsageDailyGrowth(),
			},
		},
	}
	for _, p := range m.Shards {
		plan := rounds.Plan{Shard: int(p.Shard), Epoch: p.Epoch, BaseFrom: p.BaseFrom}
		if p.Archived != nil {
			plan.Archived = new(decodePosition(p.Archived))
		}
		r.Shards = append(r.Shards, plan)
	}
	return r, nil
}

func encodeResponse(r *rounds.Response) []byte {
	m := &troupev1.BackupResponse{
		Changed: r.Changed, Time: encodeTime(r.Time), HoldExpired: r.HoldExpired, Inline: r.Inline,
	}
	for _, s := range r.Shards {
		m.Shards = append(m.Shards, &troupev1.BackupReport{
			End: encodePosition(s.End), Continues: s.Continues,
			SectionBlob: encodeBlob(s.Section.Blob), SectionOffset: s.Section.Offset, SectionSize: s.Section.Size,
			SectionLength: s.Section.Length,
			BaseBlob:      encodeBlob(s.Base.Blob), BaseLength: s.Base.Length,
			BasePosition: encodePosition(s.Base.Position),
		})
	}
	for _, e := range r.Events {
		m.Events = append(m.Events, &troupev1.BackupEvent{
			Time: encodeTime(e.Time), Kind: []byte(e.Kind), Text: encodeText(e.Text),
			RestoreTo: encodeTime(e.RestoreTo), Undo: encodeUndo(e.Undo),
		})
	}
	return troupev1.Encode(m)
}

func decodeResponse(payload []byte) (r rounds.Response, _ error) {
	var m troupev1.BackupResponse
	if err := troupev1.Decode(payload, &m); err != nil {
		return r, err
	}
	if len(m.Events) > rounds.MaxEvents {
		return r, errMalformed
	}
	r = rounds.Response{Changed: m.Changed, Time: decodeTime(m.Time), HoldExpired: m.HoldExpired, Inline: m.Inline}
	for _, s := range m.Shards {
		r.Shards = append(r.Shards, rounds.Report{
			End: decodePosition(s.End), Continues: s.Continues,
			Section: archive.Section{
				Blob: decodeBlob(s.SectionBlob, archive.ChangesBlob), Offset: s.SectionOffset, Size: s.SectionSize,
				Length: s.SectionLength,
			},
			Base: archive.Base{
				Blob: decodeBlob(s.BaseBlob, archive.BaseBlob), Length: s.BaseLength,
				Position: decodePosition(s.BasePosition),
			},
		})
	}
	for _, e := range m.Events {
		r.Events = append(r.Events, archive.Event{
			Time: decodeTime(e.Time), Kind: archive.EventKind(e.Kind), Text: string(e.Text),
			RestoreTo: decodeTime(e.RestoreTo), Undo: decodeUndo(e.Undo),
		})
	}
	return r, nil
}
