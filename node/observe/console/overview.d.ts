// What the page reads of api/overview. The Go types in this directory say what each field means, and a test checks the
// names against those types. A time is RFC 3339 as a string, and Unix milliseconds as a number.

export type Overview = {
  node: string; admin: boolean; history: Point[] | null; events: Event[] | null;
  status: Part<Status>; sessions: Part<Sessions>; locks: Part<Locks>; snapshots: Part<Snapshot[]>; folders?: Part<Folder[]>;
};
export type Part<Data> = { data: Data | null; age_ms: number; error?: string };

export type Status = {
  cluster: string; verdict: "healthy" | "degraded" | "down"; full: boolean; critical: boolean;
  cause: string; next: string; warnings: Warning[] | null; shortages: Warning[] | null;
  space: Space | null; pool: Pool | null; other_members: string;
  nodes: Node[]; snapshots: SnapshotSummary | null; jobs: Job[] | null; quotas: Quota[] | null; encryption?: Encryption;
  protection: Protection[] | null; checks: Checks;
};
export type Space = { size_bytes: number; used_bytes: number; available_bytes: number };
export type Folder = { path: string; bytes: number; held_bytes: number };
export type Protection = { title: string; state: string; fact?: string; command?: string };
export type Checks = { store_scrub?: string; pool_scrub?: string; fsck?: { ended?: string; problems?: number } };
export type Warning = { cause: string; next: string };
export type Pool = {
  copies: number; parity?: number; saved_bytes?: number; standby?: string;
  work: {
    heal_bytes: number; convert_bytes?: number; move_bytes: number; rebalance_bytes: number; free_bytes: number;
    heal_waits?: string; convert_waits?: string; move_waits?: string; free_waits?: string;
  };
};
export type Node = {
  id: string; address: string; version: string; role: string; voter: boolean; state: string; error: string;
  replies: boolean; lag: number | null; used_bytes: number; free_bytes: number; disks: Disk[] | null;
};
export type Disk = {
  id: string; path: string; state: string; slow?: boolean; problem?: string; used_bytes: number; size_bytes: number;
  waiting?: boolean;
};
export type Encryption = {
  mode: string; recovery: string; directories: Directory[] | null; notes: Warning[] | null; unlocks: Unlock[] | null;
};
export type Directory = { node: string; disk: string; state: string; openers: string };
export type Unlock = { node: string; by: string; from: string; time: string };
export type Job = { name: string; node: string; state: string; last_good?: string; unread?: boolean };
export type Quota = {
  inode: number; path: string; counting: boolean;
  used_bytes: number; limit_bytes: number; used_files: number; limit_files: number;
};

export type Snapshot = { name: string; time: string; used_bytes: number; held_bytes: number };
export type SnapshotSummary = {
  schedule: Record<string, number>; held_bytes: number; pool_held_bytes: number; waits_until?: string; error?: string;
};

export type Client = { id: number; name: string; state: string; lease_left_ns: number; absent_ns?: number };
export type Session = Client & { host: string; mount_point: string; version: string; dirty_bytes: number | null };
export type Sessions = { total: number; absent: number; rows: Session[] };
export type Party = Client & { waiting_ns: number };
export type Lock = {
  kind: string; inode?: number; path?: string;
  holders: Party[] | null; holder_count: number; waiters: Party[] | null; waiter_count: number;
};
export type Contended = { inode: number; path?: string; revokes: number };
export type Locks = { locks: Lock[] | null; truncated: boolean; awaited: Client[] | null; contended: Contended[] | null };

export type Point = {
  time: number; committed?: number; read?: number; written?: number; commit?: Latency; operation?: Latency;
};
export type Latency = { median: number; p99: number };
export type Event = {
  time: number; level: string; message: string; count: number; details: { key: string; value: string }[] | null;
};
