// Package jsondoc stores, parses, prints and edits JSON documents. A small document is packed into one byte string. A
// large one is divided into Pages, which use the same encoding. Value and Editor work on both forms.
//
// A packed document is one entry. An entry begins with a tag, and a container then gives the size of its body and the
// number of its children, so a reader can skip it without looking inside:
//
//	null, false, true      tag
//	integer from 0 to 63   tag, which includes the number
//	other integer          tag · varint, or tag · 8 bytes if it is above the range of int64
//	float                  tag · 8 bytes
//	string                 tag, which includes a length below 128 · bytes, or tag · 4-byte length · bytes
//	array, object          tag · size · count · body; both numbers take 1 byte if the size is below 256, and else 4
//
// The body of an array is its elements, and that of an object alternates between names and values. The elements of an
// array of floats have no tags; see Format. All numbers are little-endian.
//
// Documents behave like those of RedisJSON. Integers and floats are distinct, the members of an object keep their
// order, and a deleted member is replaced by the last one. Containers nest at most MaxDepth levels deep.
package jsondoc
