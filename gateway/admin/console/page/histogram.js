// Latency histograms, encoded as a flat list of bucket and count pairs. As in gateway/node/stats, bucket i counts the
// commands that took less than 8 µs × √2^i and do not belong in an earlier bucket.

const FIRST_BOUND_MILLIS = 0.008

const upperBound = bucket => FIRST_BOUND_MILLIS * 2 ** (bucket / 2)

// bucketAt is the inverse of upperBound. Its result is fractional.
export const bucketAt = millis => 2 * Math.log2(millis / FIRST_BOUND_MILLIS)

// percentile returns the latency in milliseconds at a fraction from 0 to 1, or 0 if the histogram is empty.
export function percentile(histogram, fraction) {
  let total = 0
  for (let i = 1; i < histogram.length; i += 2) total += histogram[i]
  let remaining = fraction * total
  for (let i = 0; i < histogram.length; i += 2) {
    const bucket = histogram[i], count = histogram[i + 1], lowerBound = bucket ? upperBound(bucket - 1) : 0
    if (remaining <= count) return lowerBound + remaining / count * (upperBound(bucket) - lowerBound)
    remaining -= count
  }
  return 0
}
