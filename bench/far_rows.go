package main

import "time"

// farRow is something that a person does on a new mount behind a link with a delay.
type farRow struct {
	name        string
	data        fixture
	changesData bool                  // so each round gets its own copy
	hasCreator  bool                  // the mount that made that copy stays, and holds its locks
	isLong      bool                  // so it runs only at the longest round trip
	queue       time.Duration         // of the link; 0 is hop.DefaultQueue
	slowestOf   int                   // if set, so many rounds run, and the slowest counts instead of the median
	load        func(*farRound) error // nil measures the mounting
	bound       farBound
}

// farBound is what dfs should reach at judgedRoundTrip. A zero field sets no bound.
type farBound struct {
	trips     float64
	bytes     int64
	took      time.Duration
	linkShare float64
	peerShare float64 // of the best peer's speed
}

const (
	judgedRoundTrip = 20 * time.Millisecond
	// levelShare is the share of a peer's speed that counts as level with it.
	levelShare = 0.95
)

var (
	levelWithPeers = farBound{peerShare: levelShare}
	aheadOfPeers   = farBound{peerShare: 1}
	fillsTheLink   = farBound{linkShare: 0.9}
	listingBound   = farBound{trips: 25, bytes: 1_500_000}
)

var farRows = []farRow{
	{name: "farmount", data: emptyFolder, bound: farBound{trips: 12}},
	{name: "farmountls", data: emptyFolder, load: (*farRound).listAfterMounting, bound: farBound{trips: 12}},
	{name: "fardeep", data: deepPath, load: (*farRound).readDeep, bound: farBound{trips: 11}},
	{name: "farold", data: oldTree, load: (*farRound).listOld, bound: farBound{trips: 15}},
	{name: "farls", data: freshSources, load: (*farRound).listSources, bound: listingBound},
	{name: "farlsaged", data: agedSources, load: (*farRound).listSources, bound: listingBound},
	{name: "fargrep", data: freshSources, load: (*farRound).grep, bound: farBound{trips: 70}},
	{name: "fargrepaged", data: agedSources, load: (*farRound).grep, bound: farBound{trips: 70}},
	{name: "fargit", data: gitCheckout, load: (*farRound).gitStatus, bound: aheadOfPeers},
	{name: "farfirst", data: farAlbum, load: (*farRound).readFirstHead, bound: levelWithPeers},
	{name: "farhead", data: farAlbum, load: (*farRound).readHeads, bound: farBound{trips: 1.5}},
	{name: "farrest", data: farAlbum, isLong: true, load: (*farRound).readHeadAfterRest, bound: farBound{trips: 1.5}},
	{name: "farphoto", data: farAlbum, load: (*farRound).readPhotos, bound: levelWithPeers},
	{name: "farread", data: film(32 * mebi), load: readFilm(32 * mebi), bound: levelWithPeers},
	{name: "farread256", data: film(256 * mebi), isLong: true, load: readFilm(256 * mebi), bound: fillsTheLink},
	{name: "farqueue", data: film(32 * mebi), isLong: true, queue: 20 * time.Millisecond, slowestOf: 5,
		load: readFilm(32 * mebi), bound: farBound{linkShare: 0.7, peerShare: 0.85}},
	{name: "farselect", data: database, load: (*farRound).selectCached, bound: farBound{trips: 1}},
	{name: "farsqlite", data: database, changesData: true, load: (*farRound).insert, bound: farBound{trips: 6}},
	{name: "farsave", data: emptyFolder, changesData: true, load: (*farRound).save, bound: aheadOfPeers},
	{name: "farnear", data: emptyFolder, changesData: true, load: (*farRound).createFromBoth,
		bound: farBound{took: 60 * time.Millisecond, peerShare: 1}},
	{name: "farlsother", data: freshSources, changesData: true, hasCreator: true, load: (*farRound).listSources,
		bound: farBound{trips: 40}},
	{name: "farunpack", data: emptyFolder, changesData: true, load: (*farRound).unpack, bound: aheadOfPeers},
	{name: "farrm", data: freshSources, changesData: true, load: (*farRound).remove, bound: aheadOfPeers},
	{name: "farwrite", data: emptyFolder, changesData: true, load: writeFilm(32 * mebi), bound: levelWithPeers},
	{name: "farwrite256", data: emptyFolder, changesData: true, isLong: true, load: writeFilm(256 * mebi),
		bound: fillsTheLink},
}
