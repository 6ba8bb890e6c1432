// Package tidy holds no code of dfs: its tests read the tree and say where it
// departs from the habits of the house. What was too long when a limit was set stands in
// testdata/allowance.txt, whose numbers may only go down.
//
// # What is held
//
//   - A file has at most 500 lines (of tests: 1000), a function at most 60 (generated code apart, and functions
//     of test files, which may be long lists of cases).
//   - Every package has a package comment, and every exported name of code that is neither generated nor a
//     test has a comment.
//   - No note of work left undone stands in the code.
//   - A message or a guide that advises to delete files has a listed reason (advice_test.go).
//   - Imports point down (the rules are the table in imports_test.go).
//   - No code asks by type assertion what a part of dfs can do.
//   - Neither code nor documents name directories of the machine they were written on, and what a document
//     links to is there, headings included.
package tidy
