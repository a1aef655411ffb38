// Helpers for arrays.

// pairs turns [a, b, c, d] into [[a, b], [c, d]].
export const pairs = list => Array.from({ length: list.length / 2 }, (_, i) => [list[2 * i], list[2 * i + 1]])

export const sumOf = (list, field) => list.reduce((sum, item) => sum + item[field], 0)

// toObject turns [a, b, c, d] into {a: b, c: d}.
export const toObject = list => Object.fromEntries(pairs(list))
