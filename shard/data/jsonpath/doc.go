// Package jsonpath parses the paths of RedisJSON, and finds their matches in a document.
//
// A path that begins with "$." or "$[", or is only "$", is a JSONPath. Any other is a legacy path, which has the same
// steps without the "$". Commands use only one match of a legacy path. Neither dialect follows RFC 9535:
//
//	path       step …
//	step       .name | .* | [.][selector] | ..name | ..* | ..[selector]
//	selector   * | 'name', … | index, … | [start]:[end][:[stride]] | ?filter
//	filter     conditions joined by && and ||, with parentheses
//	condition  operand | operand (== != < <= > >= =~) operand
//	operand    @path | $path | number | 'string' | true | false | null
//
// A negative index counts from the end, and selects the first element if the array is too short. A comparison holds if
// it holds for any pair of its operands' matches, except that != is the negation of ==.
package jsonpath
