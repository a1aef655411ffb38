package data

import "unsafe"

// Footprint returns the number of bytes that count toward maxmemory: the arena's records, the heap structures charged
// with AddHeapBytes, and the Arena itself.
func (a *Arena) Footprint() int64 { return a.used + a.heap + int64(unsafe.Sizeof(*a)) }

// ResidentFootprint returns Footprint plus the unused parts of the arena's pages.
func (a *Arena) ResidentFootprint() int64 { return a.Footprint() + a.Unused() }

// AddHeapBytes charges n bytes on Go's heap to the arena, or credits them if n is negative. It is for structures that
// belong to the arena's data but are not records, such as tables and list nodes.
func (a *Arena) AddHeapBytes(n int64) { a.heap += n }

// HeapSize returns the size of the block in which Go allocates a small object of n bytes. It is exact up to 256 bytes,
// and ignores the rounding of larger objects, which is at most an eighth.
func HeapSize(n uintptr) int64 {
	if n <= 32 {
		return int64(n+7) &^ 7
	}
	return int64(n+15) &^ 15
}

// Capacity is the total size of small records (up to 4 KiB each) that an arena accepts from clients. It leaves headroom
// below the Ref address limit for commands that were already admitted and for commands that are allowed when memory is
// short.
const Capacity = int64(maxPages) * pageBytes * 7 / 8

// SetMaxPages lowers the number of pages that the arena can address, so that tests can fill it.
func (a *Arena) SetMaxPages(n int) { a.maxPages = min(n, maxPages) }

func (a *Arena) heldPages() int { return len(a.pages) - len(a.spare) }

// Utilization returns the used fraction of the arena's Capacity. A fragmented arena runs out of pages before its
// records reach Capacity, so the fraction of pages in use is returned if that is higher.
func (a *Arena) Utilization() float64 {
	records := float64(a.used-a.largeUsed) / float64(Capacity) * float64(maxPages) / float64(a.maxPages)
	pages := float64(a.heldPages()) / float64(a.maxPages-a.maxPages/16)
	return max(records, pages)
}

// Full reports whether commands that add data must be refused because the arena has reached its Capacity or is running
// out of pages; see Utilization.
func (a *Arena) Full() bool { return len(a.pages) >= a.maxPages/2 && a.Utilization() >= 1 }

// Exhausted reports whether the arena is about to run out of pages. Replication and shard moves must accept whatever
// the primary has accepted, so they ignore Full and fail only when Exhausted is true.
func (a *Arena) Exhausted() bool { return a.heldPages() >= a.maxPages-a.maxPages/64 }

// EstimateKey returns about how much a key adds to a footprint, if its name and its value have n bytes together.
func EstimateKey(n int64, expires bool) int64 {
	const tableEntry = 7
	tables := int64(tableEntry)
	if expires {
		n, tables = n+expiryBytes, 2*tableEntry
	}
	if smallHeader+n > maxBlock {
		return tables + n + int64(unsafe.Sizeof(largeRecord{}))
	}
	return tables + int64(classUnits[classOf[(smallHeader+n+unit-1)/unit]])*unit
}
