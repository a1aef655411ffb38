// Package sample contains the code shared by SRANDMEMBER, HRANDFIELD, ZRANDMEMBER and SPOP: parsing and limiting the
// count argument, and selecting distinct elements.
//
// A negative count requests that many draws with repetition. A client can pass any value, so the number of draws is
// limited; see Start. Distinct elements are either drawn one at a time, if only a small fraction is wanted, or selected
// in one pass by a Chooser, which makes every combination equally likely.
package sample
