// Package overtaken keeps a program from writing what it remembers over what another mount has written meanwhile.
//
// A fence stops a session, but not the programs that have used it. Their calls go on under the next session. So for each
// file that a living program has written, a Tracker remembers the version that this mount has last seen. After the end
// of a session, three rules apply:
//
//  1. A process that has lost a file lock is refused until that descriptor is closed. So are its forks, and for a lock
//     of a whole file all its descendants. Example: `flock FILE job`.
//  2. A program that updates a file in place is refused until it ends, if another mount has changed that file.
//     Reading again does not help: PostgreSQL would start a recovery beside its successor.
//  3. Any other program that has written a file may not overwrite, move or remove another mount's version, until it or
//     its child has opened that for reading. Example: a program that saves its settings when it quits.
//
// Under rules 1 and 2, a program changes no contents and no names. It may still make new files, except in a directory in
// which a program was overtaken, so that "Save as" works.
//
// Rules 2 and 3 spare a program in each directory in which it uses file locks, because it looks at the files anew under
// each lock. They ignore appends. They miss a file that the program has only read, and one whose directory another mount
// has replaced.
//
// Package lineage defines a program. A gateway, such as smbd or a loop device, acts for others. So each of its
// descriptors counts as a program of its own.
//
// A Tracker lives as long as its mount. Its methods may be called under any lock, unless they take a lineage.Request.
package overtaken
