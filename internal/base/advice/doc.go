// Package advice words the next steps that messages suggest.
//
// A diagnosis can be wrong: a disk that looks foreign is mounted at the wrong path, or a damaged replica is the last
// one. So a message advises to move things aside, and not to delete them (aside.go). A test in tests/tools/tidy
// refuses other advice to delete, unless it lists a reason.
//
// A suggested command must work when it is pasted. On a plain cluster it needs -c, which the node that wrote the
// message cannot know. So the command that prints the message adds that flag (cluster.go).
package advice
