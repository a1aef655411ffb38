// Package archive writes and reads the format of continuous backups. docs/internals/backup.md describes the whole
// mechanism, and package archiver decides what is written when.
//
// An archive consists of these objects, which never change once they exist:
//
//	troupe-archive                     a random ID, by which nodes verify that they see the same store
//	points/000412/000412345            manifest 412345
//	changes/000412/000412345-ID.0      one node's sections for that manifest
//	bases/000398211-SLOT-ID.0          a base backup that began after manifest 398211
//	state/000371002-ID.0               the cluster's functions, users, settings and key patterns
//
// A Manifest describes all slot ranges at one instant. For each range it names a base backup, which is a snapshot of a
// shard, and a section, which holds the range's changes since the previous manifest. Both are zstd streams of keyspace
// operations. A manifest is a restore point if every range has a base backup and no import was loading.
//
// Everything but a manifest is stored in a Blob, which is divided into numbered objects. Each object has a header with
// the format's version, and a checksum that also covers its name.
//
// To read a point, find it with Archive.PointAt, fetch it with Archive.Download, and call Point.Rebuild for each range.
// A Cursor continues from there, one manifest at a time. The contents of an archive are not trusted.
package archive
