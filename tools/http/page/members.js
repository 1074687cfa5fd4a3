// The member table. Gossip, the former members, the roster and the load each contribute columns, and a
// row has the parts that know its member. page.js fetches them, and has the helpers. The daemon decides
// what state a member is in, and how much attention it needs (admin/common/member_words.h).
'use strict';

const ROWS_SHOWN = 100; // the browser takes half a second for the table of a thousand members
const MANAGED_ROWS_SHOWN = 20; // other sections follow the table
const FLAG_COLORS = { slow: 'bad', hot: 'warn', nearly_full: 'warn', full: 'bad' };
const ATTENTION_COLORS = { critical: 'bad', warning: 'warn', moving: 'busy', ok: 'good', none: '' }; // most first

let order = null; // { column, up }; without one, the members that need attention come first
let isAllShown = false;

const percent = share => (share === undefined ? '' : `${(100 * share).toFixed(share > 0 && share < 0.01 ? 3 : 1)}%`);
const balanceText = ring => (ring?.peers === undefined ? '' : `${ring.primary_load.toFixed(2)}x / ${ring.replica_load.toFixed(2)}x`);
const metadataText = row => Object.entries(row.gossip?.metadata ?? {}).filter(([key]) => !key.startsWith('henge.'))
  .map(([key, value]) => `${key}=${value}`).join(' ');

// ---- status ----

const attentionRank = part => Object.keys(ATTENTION_COLORS).indexOf(part.attention);

// The former members know why a member is gone, and still do when gossip has forgotten it.
const recordOf = row => (['ALIVE', 'SUSPECT'].includes(row.gossip?.status) ? row.gossip : row.former ?? row.gossip);
const isGone = row => row.former !== undefined && recordOf(row) === row.former;

function gossipState(record) {
  const state = [record.status, record.ring_state !== 'active' && record.ring_state].filter(Boolean).join(', ');
  return seen.topology ? state.toLowerCase() : state;
}

// Returns the words, their color and their rank. Under a managed topology the roster has the state.
function statusOf(row) {
  const record = recordOf(row);
  const state = row.roster?.state ?? gossipState(record);
  const problems = (record?.problems ?? []).filter(problem => problem !== state)
    .map(problem => (problem === 'unreachable' ? 'unreachable from this node' : problem));
  const role = row.roster ?? (seen.topology && record.attention === 'ok' ? { attention: 'none' } : record); // it stores nothing
  const worst = problems.length > 0 && attentionRank(record) < attentionRank(role) ? record : role;
  return [[state, ...problems].join(', '), ATTENTION_COLORS[worst.attention], attentionRank(worst)];
}

const flagText = flag => flag.replace('_', ' ');
const flagsOf = row => (!row.load ? [] : row.load.has_data ? row.load.flags.map(flagText) : ['no report']);

function departureText(former) {
  const age = ageText(seen.nowMs - former.since_ms);
  if (former.status !== 'DEAD') return `gone for ${age}: ${former.reason || 'reason unknown'}`;
  const until = former.keeps_keys_until_ms;
  const kept = until > seen.nowMs ? `at least ${timeText(until)}` : 'it returns or can be removed safely';
  return `down for ${age}, since ${timeText(former.since_ms)}: ${former.reason || 'reason unknown'}${until ? `; it keeps its keys until ${kept}` : ''}`;
}

function notesOf(row) {
  const state = row.roster?.state;
  const notes = (row.roster?.notes ?? '').split(', ').filter(note => note !== state)
    .map(note => (state === 'unreachable' && note === 'unreachable (not recorded)' ? 'not marked down yet' : note));
  const move = seen.moves.find(each => each.name === row.name);
  return [...notes, isGone(row) && departureText(row.former), move?.percent !== undefined && `${move.percent}% done`,
    row.gossip?.data_percent < 100 && `has ${row.gossip.data_percent}% of its data`, ...row.load?.notes ?? []].filter(Boolean).join(', ');
}

function statusFill(cell, row) {
  const [word, color] = statusOf(row);
  cell.append(element('span', word, `status ${color}`));
  for (const flag of row.load?.flags ?? []) cell.append(element('span', flagText(flag), `flag ${FLAG_COLORS[flag] ?? ''}`));
  cell.append(element('span', notesOf(row), 'note'));
}

// Flagged members precede those that are only down, because a zone's failure would bury them.
function urgency(row) {
  if (row.load?.flags.length > 0) return -2;
  const [, color, rank] = statusOf(row);
  return color === 'bad' && isGone(row) ? -1 : rank;
}

// ---- columns ----

function barFill(cell, text, fraction) {
  const bar = element('span', undefined, 'bar');
  bar.style.width = `${100 * Math.min(1, fraction || 0)}%`;
  const track = element('span', undefined, 'track');
  track.append(bar);
  cell.append(text, track);
}

const primaryShare = row => seen.shares.get(row.name) ?? (row.roster && 0);
const replicaShare = row => seen.replicas.get(row.name) ?? (row.roster && 0);

function replicasText(row) {
  const [now, next] = [replicaShare(row), seen.nextReplicas && row.roster ? seen.nextReplicas.get(row.name) ?? 0 : replicaShare(row)].map(percent);
  return now === next ? now : `${now} → ${next}`;
}

const textColumn = (name, title, text, more) => ({ name, title, text, value: text, ...more });
const numberColumn = (name, title, value, format, more) => (
  { name, title, value: row => value(row) ?? -1, text: row => format(value(row), row), isNumber: true, ...more });
const loadColumn = (name, title, value, format, more) => numberColumn(name, title, row => (row.load?.has_data ? value(row.load) : undefined),
  (number, row) => (number === undefined ? '' : format(number, row.load)), { isLoad: true, ...more });
const slowColumn = (name, title, value, hint) => loadColumn(name, title, load => value(load) && Number(value(load)), us => durationText(us),
  { hint, color: row => row.load?.slow_at?.includes(name) && 'bad' });
const flagColor = (row, ...flags) => FLAG_COLORS[flags.find(flag => row.load?.flags.includes(flag))];
const usedShare = load => (load.capacity_bytes ? 1 - load.free_bytes / load.capacity_bytes : null);

// A storage cluster's page leaves out a `detail` until it is asked for.
const columns = [
  textColumn('name', 'Name', row => row.name, { fill: (cell, row) => cell.append(element('span', row.name)) }),
  textColumn('state', 'Status', row => [statusOf(row)[0], ...flagsOf(row)].join(' '), { fill: statusFill }),
  textColumn('zone', 'Zone', row => row.zone, { fill: (cell, row) => row.zone && cell.append(spot(row.zone), row.zone) }),
  textColumn('address', 'Address', row => recordOf(row)?.address ?? '', { detail: true }),
  loadColumn('operations', 'Ops/s', load => load.operations_per_s, count => countText(count), {
    hint: 'Operations that it executes successfully as the primary', color: row => flagColor(row, 'hot'),
    bar: row => row.load.operations_per_s / seen.load.busiest }),
  slowColumn('reads', 'Read p99', load => load.reads.p99_us, 'As the primary, without forwarding'),
  slowColumn('writes', 'Write p99', load => load.writes.p99_us, 'As the primary, without forwarding'),
  slowColumn('syncs', 'Sync', load => load.sync_us, 'Mean duration of its disk syncs'),
  loadColumn('keys', 'Keys', load => load.keys, (_, load) => keysText(load), { hint: 'Of which it stores a copy; ~ marks an estimate' }),
  loadColumn('stored', 'Stored', load => load.stored_bytes, bytes => bytesText(bytes)),
  loadColumn('disk', 'Disk', usedShare, (share, load) => (share === null ? 'unknown' : `${bytesText(load.free_bytes).replace(' ', '\u00a0')} free`), {
    hint: 'The bar is the used part of the disk', color: row => flagColor(row, 'full', 'nearly_full'), bar: row => usedShare(row.load) }),
  numberColumn('share', 'Primaries', primaryShare, percent, { hint: 'Share of the keys for which it is the primary' }),
  numberColumn('replicas', 'Replicas', replicaShare, (_, row) => replicasText(row), { hint: 'Share of the keys of which it stores a copy' }),
  numberColumn('balance', 'Balance', row => seen.loads.get(row.name)?.primary_load, (_, row) => balanceText(seen.loads.get(row.name)),
    { hint: 'Primaries and replicas, relative to a fair share for its weight', detail: true }),
  numberColumn('peers', 'Peers', row => seen.loads.get(row.name)?.peers, peers => `${peers ?? ''}`,
    { hint: 'Members with which it shares keys', detail: true }),
  numberColumn('rtt', 'RTT', row => recordOf(row)?.rtt_us, us => (us ? `${(us / 1000).toFixed(2)} ms` : ''), { detail: true }),
  textColumn('role', 'Role', row => row.gossip?.role ?? '', { detail: true }),
  textColumn('meta', 'Metadata', metadataText, { detail: true }),
];

const shownColumns = () => columns.filter(column => (seen.load ? !column.detail || $('details').checked : !column.isLoad));
const classOf = column => [column.name, column.isNumber && 'number'].filter(Boolean).join(' ');

// ---- drawing ----

function rowsOf() {
  const rows = new Map();
  const parts = { gossip: seen.members, former: seen.former, roster: seen.topology?.members, load: seen.load?.members };
  for (const [part, members] of Object.entries(parts)) {
    for (const member of members || []) rows.set(member.name, { ...rows.get(member.name), name: member.name, zone: member.zone ?? '', [part]: member });
  }
  return [...rows.values()].filter(row => row.gossip || row.former || row.roster);
}

function rowDraw(row, shown) {
  const line = element('tr', undefined, row.load?.flags.length > 0 || statusOf(row)[1] === 'bad' ? 'flagged' : '');
  for (const column of shown) {
    const cell = element('td', undefined, `${classOf(column)} ${column.color?.(row) || ''}`);
    cell.dataset.title = column.title;
    if (column.fill) column.fill(cell, row);
    else if (column.bar && row.load?.has_data) barFill(cell, column.text(row), column.bar(row));
    else cell.textContent = column.text(row);
    if (column.name === 'operations' && row.load?.has_data === false) {
      cell.append(element('span', 'no report', 'faint'));
      cell.title = `No report: ${row.load.reason}.`;
    }
    line.append(cell);
  }
  return keyed(row.name, line);
}

// The buttons are replaced only when they change, which would take the focus from one.
function headDraw(shown) {
  const names = shown.map(classOf).join();
  if ($('columns').dataset.names !== names) {
    $('columns').dataset.names = names;
    $('columns').replaceChildren(...shown.map(column => {
      const button = element('button', column.title);
      button.title = column.hint ?? '';
      button.onclick = () => {
        order = { column, up: order?.column === column ? !order.up : !column.isLoad };
        membersDraw();
      };
      column.head = element('th', undefined, classOf(column));
      column.head.append(button);
      return column.head;
    }));
  }
  for (const column of shown) column.head.setAttribute('aria-sort', order?.column !== column ? 'none' : order.up ? 'ascending' : 'descending');
}

// Each count is also a filter.
function flagCountsDraw(rows) {
  const counts = new Map();
  for (const flag of rows.flatMap(flagsOf)) counts.set(flag, (counts.get(flag) ?? 0) + 1);
  patch($('flags'), ...[...counts].sort().map(([flag, count]) => {
    const button = element('button', `${count} ${flag}`, `flag ${FLAG_COLORS[flag.replace(' ', '_')] ?? 'faint'}`);
    button.onclick = () => {
      $('search').value = $('search').value === flag ? '' : flag;
      membersDraw();
    };
    return keyed(flag, button);
  }));
}

function membersDraw() {
  const wanted = $('search').value.toLowerCase().split(/\s+/).filter(word => word !== '');
  const all = rowsOf();
  const keyOf = order ? order.column.value : urgency;
  const rows = all
    .filter(row => {
      const text = wanted.length > 0 && [...columns.map(column => column.text(row)), isGone(row) ? row.former.status : '', notesOf(row)].join(' ').toLowerCase();
      return wanted.every(word => text.includes(word));
    })
    .map(row => ({ ...row, key: keyOf(row) }))
    .sort((a, b) => (typeof a.key === 'string' ? texts.compare(a.key, b.key) : a.key - b.key) * (order?.up === false ? -1 : 1)
      || texts.compare(a.name, b.name));
  const listed = isAllShown ? rows : rows.slice(0, seen.topology ? MANAGED_ROWS_SHOWN : ROWS_SHOWN);
  const shown = shownColumns();
  patch($('shown'), `${rows.length} of ${all.length}`);
  $('more').hidden = listed.length === rows.length;
  $('more').textContent = `Show all ${rows.length}`;
  $('details-label').hidden = !seen.load;
  headDraw(shown);
  flagCountsDraw(all);
  patch($('members'), ...listed.map(row => rowDraw(row, shown)));
}
