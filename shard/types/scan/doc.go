// Package scan contains the code shared by HSCAN, SSCAN and ZSCAN: parsing the cursor, MATCH and COUNT, iterating over
// a table, and writing the reply.
//
// A collection in its compact encoding is returned in full, with cursor 0. A table is scanned in hash order, and the
// cursor is a scan position as defined by data.Table.Scan. Elements that exist throughout a scan are always returned.
// Elements that are added or removed during the scan may or may not be returned.
package scan
