// Package raftnet carries hashicorp/raft's messages between nodes (Transport) and times its elections (Elections).
//
// # Contract
//
// Every connection names the cluster and the incarnation that it is meant for. A message may be lost or arrive twice.
// Entries travel in this package's own frames (frame.go); everything else uses raft's transport. Incoming requests
// reach raft through one inbox (inbox.go).
//
// A request with entries fails when no byte of it has moved for Config.Timeout, plus a second for each MiB. Heartbeats
// share no connection with it.
//
// Followers test the path to their leader (echo.go), and complain about a fault that is the leader's (complain.go).
// A leader gives way when a majority complains (giveway.go), and voters prefer a candidate without a fault (screen.go).
// A follower refuses damaged entries, and a leader that finds its own copy damaged gives way (damage.go).
//
// # Interventions
//
// dfs steers hashicorp/raft v1.7.3 from outside, so Raft's safety does not follow from the library alone. This table
// lists every intervention, including those in package raftlog. Check each row before upgrading the library, and add
// none. Tests are in raftstore unless a package is named.
//
//	Own frames for entries (appendWire)
//	  assumes  AppendEntriesRequest and its reply have no fields that the frames lack
//	  safe     raft receives the same request
//	  gains    a quarter of the leader's CPU time per GiB written
//	  test     raftnet.TestFramesCoverRaftsFields, TestEntriesTakeTheWire
//
//	Entries are sent while the leader writes them (earlyAppends)
//	  assumes  StoreLogs runs on the main goroutine, and raft sends those entries next
//	  safe     raft sees the reply only after its own write, and only for an identical request
//	  gains    0.59 ms instead of 0.69 ms for a synchronous write of 4 KiB
//	  test     TestEntriesGoEarly
//
//	Longer requests for a follower that is behind (lengthen)
//	  assumes  updateLastAppended reads the request's last entry after the call
//	  safe     only committed entries are added, and they are the same in every log
//	  gains    a catch-up under load takes 65 s instead of 152 s
//	  test     TestFollowerBehindGetsLongRequests
//
//	Incoming appends are trimmed to the local snapshot (trimToSnapshot)
//	  assumes  appendEntries skips its consistency check if PrevLogEntry is 0
//	  safe     a snapshot covers only committed entries; the commit index is only ever lowered
//	  gains    a follower whose log starts after its snapshot rejoins, and commits no entry of an old leader
//	  test     TestFollowerWithSnapshotAndForeignTailRejoins, TestSnapshotContradictsLog
//
//	A snapshot that the replica already has is acknowledged, not installed (skipSnapshot)
//	  assumes  the leader only moves the follower's position to the snapshot's index
//	  safe     the replica has those committed entries durably, or its running copy brings them
//	  gains    raft does not fall back behind the start of its log, where it panics
//	  test     TestOlderSnapshot
//
//	Requests are refused while raft is busy or a copy's log is full (inbox.give, Replica.AcceptsEntries)
//	  assumes  the leader retries after an error
//	  safe     a refusal equals a lost message
//	  gains    the log and the number of waiting requests are bounded
//	  test     TestCopyingNodeTakesMore, TestCopyThatOutlastsTheHeldLogStartsOver, raftnet.TestBusyReply
//
//	The commit index is lowered while apply is held (Replica.LimitCommit)
//	  assumes  the queue to the FSM takes Limits.BacklogEntries without blocking
//	  safe     a follower may learn of commits late
//	  gains    a held follower still stores entries and votes
//	  test     TestHeldFollowerTakesPart
//
//	Vote requests name no candidate, and pre-vote requests a known voter (RequestVote, adjustRequest)
//	  assumes  the id serves only raft's check of membership; a vote is recorded by address
//	  safe     the Raft algorithm has no such check
//	  gains    a majority elects a leader although one node missed a change of members
//	  test     TestVoteForAMemberNotHeardOf, TestVoteBeforeItKnows
//
//	A follower protects its silent leader for one timeout only (adjustRequest, rule 2 of Elections)
//	  assumes  LeadershipTransfer, and a pre-vote's Addr, only switch off the check for a known leader
//	  safe     terms, votes and the comparison of logs are unchanged
//	  gains    the first candidate finds votes
//	  test     TestVoterStandsByItsLeader, TestElectionIsSoon
//
//	Elections start by shortening the heartbeat timeout (checkLeaderNow, rules 1 and 3)
//	  assumes  ReloadConfig then makes a follower check its last contact at once
//	  safe     only the time of a candidacy changes
//	  gains    a new leader within 1.5 s instead of 2.4 s or more
//	  test     TestElectionIsSoon, TestBetterCandidateStands
//
//	Pre-votes are delayed or refused to avoid split votes (rules 4 and 5)
//	  assumes  a pre-vote changes no state, and raft asks each member on its own goroutine
//	  safe     this equals a slow or lost message
//	  gains    an election takes one term; without the rules, 1 in 20 to 1 in 5 take more
//	  test     TestNoSplitVotes, TestNoSplitVotesAmongFive
//
//	The timeouts double after each failed election (backoff)
//	  assumes  runCandidate and runFollower read the reloaded timeouts
//	  safe     only the time of a candidacy changes
//	  gains    a leader on disks whose commits outlast the timeout
//	  test     TestSlowElection
//
//	A leader about which a majority complains sends nothing more in its term, and abstains (giveWay)
//	  assumes  raft does not read the Addr of a heartbeat's reply; a leader without contact steps down
//	  safe     this equals lost messages
//	  gains    a firewall or a wrong MTU at the leader stops the cluster for 12 s, and not for good
//	  test     TestLeaderGivesWay, TestLeaderStaysIfNoOtherIsBetter, TestCrowdedLeaderStays
//
//	Damaged entries are not stored (verifyRequest, raftstore's verifyProposals)
//	  assumes  after a failed StoreLogs, dispatchLogs fails the proposals and steps down
//	  safe     a follower's refusal equals a lost message; what the leader refuses was neither written nor sent
//	  gains    a flipped bit costs an election, and not every replica
//	  test     TestLeaderStoresNoDamagedProposal, TestLeaderWithADamagedCacheGivesWay, TestLeaderStaysIfOneFollowerRefuses
//
//	The pre-vote request of a candidate with a faulty path is delayed (screenCandidate)
//	  assumes  a candidate waits for at least its election timeout
//	  safe     this equals a slow message
//	  gains    a node that would have to give way is not elected
//	  test     TestFaultyFollowerLosesElections, TestFaultyNodeLeadsIfNoOtherCan
//
//	Further heartbeats follow a late one, and raft gets the next reply to any (heartbeats)
//	  assumes  the heartbeats of a term are equal, and a reply serves only the lease and VerifyLeader
//	  safe     dfs relies on neither; it proves a leadership by committing an entry
//	  gains    a full link causes no election
//	  test     raftnet.TestLostHeartbeatsKeepTheLease, links.TestFullLinksKeepTheLeader
//
//	Requests are repeated after a stale connection (retryStale, appendWire.send)
//	  assumes  the transport pools at most connsKept connections per member
//	  safe     appends, votes and pre-votes are idempotent
//	  gains    no pause of 0.5 s to an election timeout after a peer's restart
//	  test     TestAskedAfterARestart, raftnet.TestWireToARestartedNode
//
//	Dials follow a member to an address that is not recorded yet (Routes)
//	  assumes  raft opens every connection through its StreamLayer
//	  safe     the voters stay the same, and the greeting still checks the incarnation
//	  gains    a cluster whose nodes have all moved elects a leader
//	  test     TestAllMembersMove
//
//	Only harmless heartbeats bypass the main goroutine; the term never decreases (SetHeartbeatHandler, raftlog)
//	  assumes  a follower's heartbeat of its current term changes neither state nor term
//	  safe     other heartbeats take the ordinary path, and a late one is never answered
//	  gains    a heartbeat cannot undo a vote
//	  test     TestHeartbeatsBesideRaft, TestLateHeartbeat
//
//	A vote is one commit, and is not repeated after a restart (raftlog.Stable)
//	  assumes  persistVote stores the term and then the candidate; another order stops the node
//	  safe     the vote is durable before persistVote returns
//	  gains    a crash cannot credit a stale candidate with a vote
//	  test     TestTornVote, TestVoteTornByOlderBuild
//
//	Entries that a snapshot may contradict are removed (raftlog.Store.Agree)
//	  assumes  raft sends the snapshot when it misses an entry
//	  safe     the snapshot covers every removed entry
//	  gains    a later leader does not send uncommitted entries in place of committed ones
//	  test     TestSnapshotContradictsLog
//
//	The scan at a start reads only the heads of commands (raftlog's startScan)
//	  assumes  NewRaft reads each entry once, in order, and uses only a command's type
//	  safe     any other read is whole and verified
//	  gains    a start reads the commands' data once instead of twice
//	  test     raftlog.TestStartScan, TestRestartOfAllKeepsEverything
//
//	A goroutine whose store has failed ends with runtime.Goexit (raftlog's park)
//	  assumes  raft's goroutines release their locks and wait groups in deferred calls
//	  safe     the node has stopped, and the goroutine waits for that before it ends
//	  gains    a failed disk gives a message and an orderly exit instead of a panic
//	  test     TestTermCannotBeNoted, TestRottenEntry
//
//	A future's ShutdownCh is set by reflection (Await)
//	  assumes  futures have that field; CheckLibrary refuses to start otherwise
//	  safe     the caller learns that the outcome is unknown
//	  gains    proposals and Close do not hang at shutdown
//	  test     raftnet.TestCheckLibrary, TestProposalBehindTheEnd, TestUnderWayAtTheEnd
package raftnet
