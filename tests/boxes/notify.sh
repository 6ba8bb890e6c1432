# shellcheck shell=bash
# The step of story.sh for notifications from inside the unit's sandbox. The caller sets $out.

step_notify() {
	say "a webhook on the desktop hears of a stopped node, a lost majority, and the end of both"
	local name
	cat >"$out/run/desk/root/webhook" <<-'PERL'
		use IO::Socket::INET;
		$| = 1;
		my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 8) or die;
		while (my $client = $server->accept) {
			my ($length) = do { local $/ = "\r\n\r\n"; <$client> } =~ /Content-Length: (\d+)/;
			read $client, my $body, $length;
			print "$body\n";
			print $client "HTTP/1.0 204 No Content\r\n\r\n";
		}
	PERL
	on desk 'systemd-run --property StandardOutput=append:/root/messages perl /root/webhook'
	for name in box1 box2 box3; do on $name "echo ${address[desk]} desk >>/etc/hosts"; done
	on box1 'dfs notify add --after 2s http://desk:8080/'
	eventually on box1 'dfs notify test'
	on box3 'systemctl stop dfs'
	eventually on desk 'grep "node box3 does not answer" messages'
	on box1 'systemctl stop dfs && test -s /srv/dfs/notify.json'
	eventually on desk 'grep "node box2 reaches no leader" messages'
	for name in box1 box3; do on $name 'systemctl start dfs'; done
	eventually on desk 'tail -n 1 messages | grep "healthy: all"'
	on box1 "dfs notify rm $(on box1 'dfs notify ls' | awk 'NR == 2 { print $1 }')"
}
