// Package codegen generates bytecode for gopher-lua's virtual machine from a syntax tree.
//
// It replaces gopher-lua's own compiler, which takes time quadratic in the number of constants, retains 17 KB for
// every function, and generates wrong code for some table constructors. This generator makes one pass, takes time
// linear in the size of the tree, and returns prototypes without spare capacity.
//
// The tree must have been prepared by package script's rewriter, which guarantees that:
//   - a local variable that a closure captures is never assigned after its declaration;
//   - every assignment has one target;
//   - concatenation has been replaced by calls, and constant expressions have been folded;
//   - the depth of the tree is bounded.
package codegen
