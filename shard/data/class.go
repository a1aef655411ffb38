package data

// Size classes are 8 bytes apart up to 256 bytes, 32 bytes apart up to 1024, and at most a fifth apart above that.
// Rounding up therefore wastes only a few bytes in the smallest classes, and at most a sixth of a block in the largest.
const (
	numClasses = 31 + 24 + 11
	fineStep   = 8
	fineEnd    = 256
	midStep    = 32
	midEnd     = 1024
)

// minPageSize is the smallest page size for each class, chosen so that at most a quarter of a page is left over after
// its last block.
var minPageSize = minPageSizes()

func minPageSizes() (sizes [numClasses]uint8) {
	for class, units := range classUnits {
		block, size := int64(units)*unit, uint8(0)
		for sizeBytes(size)/block*block < sizeBytes(size)*3/4 {
			size++
		}
		sizes[class] = size
	}
	return sizes
}

// classUnits is the block size of each class in units, and classOf maps a number of units to the smallest class that
// fits. Both are computed once, before any arena exists.
var classUnits, classOf = sizeClasses()

func sizeClasses() (units [numClasses]uint16, classByUnits [maxBlock/unit + 1]uint8) {
	var sizes []int
	for s := 16; s <= fineEnd; s += fineStep {
		sizes = append(sizes, s)
	}
	for s := fineEnd + midStep; s <= midEnd; s += midStep {
		sizes = append(sizes, s)
	}
	sizes = append(sizes, 1152, 1280, 1408, 1536, 1792, 2048, 2304, 2560, 3072, 3584, maxBlock)
	if len(sizes) != numClasses {
		panic("data: numClasses does not match the number of size classes")
	}
	class := 0
	for u := range classByUnits {
		for sizes[class] < u*unit {
			class++
		}
		classByUnits[u] = uint8(class)
	}
	for i, s := range sizes {
		units[i] = uint16(s / unit)
	}
	return units, classByUnits
}
