package browser

import "dfs/tests/support/chromium"

// holdSearches passes a search's first line with results to the page, and each further one at a call of nextLine.
// Each line arrives in two pieces.
const holdSearches = `((send) => { window.fetch = async (url, options) => {
	const reply = await send(url, options);
	if (!url.includes("?search")) return reply;
	const lines = (await reply.text()).split(/(?<=\n)/).filter((line) => !line.includes('[],"progress"'));
	return new Response(new ReadableStream({ start(stream) {
		window.searchSignal = options.signal;
		window.cutSearch = () => stream.close();
		window.nextLine = () => {
			const line = new TextEncoder().encode(lines.shift());
			stream.enqueue(line.slice(0, 30));
			stream.enqueue(line.slice(30));
		};
		nextLine();
	} }));
}; })(fetch)`

func testSlowSearch(u user) {
	const top, middle, deep, other = "Müller tax_2024.pdf", "2024 Tax.txt", "a tax 2024.txt", "Łódź Straße tax.txt"
	run := func(script string) { chromium.Evaluate[any](u.Browser, script) }
	u.writeNamed("anna/slow", top, other, "x/"+middle, "x/y/"+deep)
	u.visit("/anna/slow")
	for text, want := range map[string]string{"muller": top, "strasse lodz": other, "2024 tax": top} {
		u.enter("Filter or search", text)
		u.sees(want)
	}
	run(holdSearches)
	u.enter("Filter or search", "tax 2024"+chromium.Enter)
	u.Await("#remark", "Searching… 1 folder so far")
	u.sees(top)
	run(`new MutationObserver((changes) => { window.hasMoved ||= changes.some((change) => change.removedNodes.length); })
		.observe(document.querySelector("#entries"), { childList: true })`)
	run("nextLine()")
	u.sees(top, middle)
	if u.is("window.hasMoved") {
		u.T.Error("a new result has redrawn the row before it")
	}
	u.inspect("searching")
	run("nextLine()")
	u.sees(top, middle, deep)
	run("nextLine()")
	u.sees(middle, deep, top)
	equal(u.T, u.Text("#remark"), "")

	// A change starts the search again. The other results stay meanwhile, and also if the link fails.
	u.press("Actions for "+middle, "Delete", "Delete")
	u.Await("#remark", "Searching")
	u.sees(deep, top)
	run("cutSearch()")
	u.Await("#remark", "This result is not complete", "search again")
	u.sees(deep, top)
	u.inspect("search-cut")

	u.enter("Filter or search", "tax"+chromium.Enter)
	u.Await("#remark", "Searching")
	u.press("slow")
	u.in("/anna/slow")
	u.await("searchSignal.aborted")
}
