// The page polls its server every two seconds, and fetches the large lists when they change.
// It shows what the daemon has concluded, as the henge command does, and judges nothing itself.
// Names and metadata are inserted as text, never as markup. members.js draws the member table, and
// load.js the load of a storage cluster. Anything that can be selected is drawn with patch.js.
'use strict';

const PERIOD_MS = 2000;
const LISTS_MS = 5 * PERIOD_MS; // the most that a large list may lag
const ANSWER_MS = 10000; // without an answer for so long the page says so
const OWNERS = 3; // of a key, unless a store or a topology has a number of replicas
const EVENTS_SHOWN = 100;
const EVENTS_KEPT = 1024; // by the server
const KEY_BYTES_MAX = 2048; // escaped, it must fit in the server's buffer for a request
const PATH_LENGTH_MAX = 3 * KEY_BYTES_MAX + 100;
const MOVES_POLL_MS = 200;
const MOVES_POLLS = 10;
const IMPAIRED_SHOWN = 10;
const ROLL_CALL_POLL_MS = 100;
const $ = id => document.getElementById(id);

const seen = { members: [], ringMembers: [], shares: new Map(), replicas: new Map(), loads: new Map(), history: null, zones: [], circle: null, view: '', ring: '', at: 0, report: null,
  nextReplicas: null, topology: null, rosterRing: '', events: null, former: [], load: null, moves: [],
  nowMs: 0 }; // the daemon's clock at its last answer
let refreshed = null; // when the whole page was last up to date: { ms } by that clock, and { at } by a monotonic one
const texts = new Intl.Collator(undefined, { numeric: true });
let stopEpoch = null; // of the result that is shown
let stopQuestion = 0;
let found = null; // the last key that was looked up

const sleep = ms => new Promise(resolve => { setTimeout(resolve, ms); });

async function get(path) {
  if (path.length > PATH_LENGTH_MAX) throw new Error('the input is too long for this page; use the henge command');
  const answer = await fetch(path, { signal: AbortSignal.timeout(ANSWER_MS) }).catch(() => {
    throw new Error(`${location.host} does not answer`);
  });
  const body = await answer.json().catch(() => ({ error: `${location.host} sent an unreadable answer (HTTP ${answer.status})` }));
  if (body.error) throw new Error(body.error);
  return body;
}

function element(name, text, className) {
  const made = document.createElement(name);
  if (text !== undefined) made.textContent = text;
  if (className) made.className = className;
  return made;
}

// Keeps the browser from breaking a line at the hyphen in a name.
function sentence(text) {
  const made = element('span');
  made.append(...text.split(/(\S+-\S+)/).map((part, index) => (index % 2 ? element('span', part, 'word') : part)));
  return made;
}

// The date appears unless it is today's.
function timeText(ms) {
  const date = new Date(ms);
  const day = date.toDateString() === new Date(seen.nowMs).toDateString() ? '' : `${date.toLocaleDateString([], { month: 'short', day: 'numeric' })} `;
  return day + date.toLocaleTimeString();
}

const timeOf = ms => element('time', timeText(ms));

function ageText(ms) {
  const seconds = Math.max(0, ms / 1000);
  const [length, unit] = [[86400, 'd'], [3600, 'h'], [60, 'min']].find(([least]) => seconds >= least) ?? [1, 's'];
  return `${Math.floor(seconds / length)} ${unit}`;
}

// ---- colours: a hue for each zone, a lightness for each member in it ----

const HUES = [212, 32, 168, 318, 56, 262]; // people who do not see red or green tell the first four apart

function zoneColour(zone, shade = 0) {
  const index = Math.max(0, seen.zones.indexOf(zone));
  return `hsl(${HUES[index % HUES.length] + 12 * Math.floor(index / HUES.length)} 62% ${44 + 9 * (shade % 3)}%)`;
}

function spot(zone) {
  const made = element('span', undefined, 'spot');
  made.style.background = zoneColour(zone);
  return made;
}

// ---- the ring ----

function circleDraw() {
  const canvas = $('circle');
  const pen = canvas.getContext('2d');
  const middle = canvas.width / 2;
  const radius = middle * 0.86;
  const text = getComputedStyle(document.body).color;
  pen.clearRect(0, 0, canvas.width, canvas.height);
  const circle = seen.circle;
  if (!circle) return;
  const zoneOf = new Map(seen.ringMembers.map(member => [member.name, member.zone]));
  const shade = new Map();
  const ranks = new Map();
  for (const name of circle.members) {
    const zone = zoneOf.get(name);
    ranks.set(zone, (ranks.get(zone) ?? -1) + 1);
    shade.set(name, ranks.get(zone));
  }
  const owners = found ? new Set(found.owners.map(owner => owner.name)) : null;
  const angle = part => (part / circle.parts.length) * 2 * Math.PI - Math.PI / 2;
  pen.lineWidth = middle * 0.17;
  for (let from = 0, to; from < circle.parts.length; from = to) {
    to = from + 1;
    while (to < circle.parts.length && circle.parts[to] === circle.parts[from]) to++;
    const name = circle.members[circle.parts[from]];
    pen.globalAlpha = owners && !owners.has(name) ? 0.2 : 1;
    pen.strokeStyle = name === undefined ? 'gray' : zoneColour(zoneOf.get(name), shade.get(name));
    pen.beginPath();
    pen.arc(middle, middle, radius, angle(from), angle(to) + 0.002);
    pen.stroke();
  }
  pen.globalAlpha = 1;
  pen.fillStyle = pen.strokeStyle = text;
  pen.textAlign = 'center';
  pen.font = `600 ${middle * 0.16}px system-ui, sans-serif`;
  pen.fillText(`${circle.members.length}`, middle, middle);
  pen.font = `${middle * 0.075}px system-ui, sans-serif`;
  pen.fillText(circle.members.length === 1 ? 'member owns keys' : 'members own keys', middle, middle * 1.13);
  if (found) {
    const at = angle((parseInt(found.hash.slice(0, 8), 16) / 2 ** 32) * circle.parts.length);
    pen.lineWidth = middle * 0.02;
    pen.beginPath();
    pen.moveTo(middle + Math.cos(at) * radius * 0.8, middle + Math.sin(at) * radius * 0.8);
    pen.lineTo(middle + Math.cos(at) * middle * 0.995, middle + Math.sin(at) * middle * 0.995);
    pen.stroke();
  }
}

function ownerDraw(owner, label, roles) {
  const problems = [owner.not_serving ? 'not serving' : !owner.up && 'down', owner.unreachable && 'unreachable'].filter(Boolean);
  const line = element('div');
  line.append(spot(owner.zone), `${label} ${owner.name} `,
    element('span', [`${owner.address} ${owner.zone}`.trim(), ...roles.filter(Boolean)].join(', '), 'faint'),
    element('strong', problems.map(problem => ` ${problem}`).join(','), 'bad'));
  return keyed(owner.name, line);
}

async function ownersGet(key) {
  const bytes = new TextEncoder().encode(key).length;
  if (bytes > KEY_BYTES_MAX) throw new Error(`this key has ${bytes} bytes, and the page accepts ${KEY_BYTES_MAX}; use 'henge lookup'`);
  return key === '' ? null : get(`/api/lookup?key=${encodeURIComponent(key.toWellFormed())}&count=${OWNERS}&all_replicas=yes`);
}

// Every refresh repeats it, because an owner can fail or return while the ring stays as it is.
async function lookUp() {
  const key = $('key').value;
  const answer = await ownersGet(key).catch(error => error);
  if ($('key').value !== key) return; // a later key is on its way
  const before = found;
  found = answer instanceof Error ? null : answer;
  if (!found) {
    patch($('owners'), answer ? `Cannot look it up: ${answer.message}.` : '');
  } else if (found.owners.length === 0) {
    patch($('owners'), 'The ring is empty, so this key has no owner.');
  } else {
    patch($('owners'), ...found.owners.map((owner, rank) => ownerDraw(owner, `${rank + 1}.`, [owner.name === found.primary && 'primary'])),
      ...found.pending.map(owner => ownerDraw(owner, 'Next:', [owner.replaces && `in place of ${owner.replaces}`])));
  }
  if (found || before) circleDraw();
}

function zonesDraw() {
  const shares = new Map();
  for (const owner of seen.ringMembers) shares.set(owner.zone, (shares.get(owner.zone) ?? 0) + owner.share);
  patch($('zones'), ...seen.zones.filter(zone => shares.has(zone)).map(zone => {
    const line = element('li');
    line.append(spot(zone), `${zone === '' ? 'no zone' : zone}: ${percent(shares.get(zone))}`);
    return line;
  }));
}

function balanceDraw(ring) {
  patch($('placement'), ring.primary_fullest
    ? `Placement: ${ring.partitions > 0 ? `${ring.partitions} partitions` : 'ring'}. Peers per member: ${ring.peers_mean.toFixed(1)} on average, `
      + `at most ${ring.peers_max}. Max primary load ${ring.primary_balance.toFixed(2)}x (${ring.primary_fullest}).` : '');
  const cause = ring.replica_cause ? `, due to ${ring.replica_cause}: ${ring.replica_note}` : '';
  $('balance').className = cause ? 'warn' : '';
  patch($('balance'), ring.replicas > 1
    ? `Max replica load ${ring.replica_balance.toFixed(2)}x (${ring.replica_fullest}) with ${ring.replicas} replicas per key${cause}.` : '');
}

// ---- the state of the cluster ----

const plural = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;

const LEVELS = { OK: ['Healthy', 'good'], WARNING: ['Warning', 'warn'], CRITICAL: ['Critical', 'bad'], UNKNOWN: ['Unknown', 'bad'] };

function findingsDraw({ level, findings, members_alive: alive, topology, transfers }) {
  const activity = [topology?.catching_up > 0 && `${topology.catching_up} catching up`, topology?.change?.description,
    transfers?.attention === 'moving' && transfers.text];
  const [word, color] = LEVELS[level];
  $('state').className = color;
  patch($('state'), `${word}: ${findings.length > 0 ? plural(findings.length, 'active condition')
    : [`${plural(alive, 'member')} alive`, ...activity].filter(Boolean).join('; ')}`);
  patch($('findings'), ...findings.map(finding => {
    const line = element('li', undefined, LEVELS[finding.level][1]);
    line.append(element('strong', `${finding.condition ?? 'health'} (${finding.level.toLowerCase()})`), ' ', element('span', finding.text, 'cause'));
    if (finding.remedy) line.append(element('span', `Remedy: ${finding.remedy}`, 'remedy'));
    return keyed(finding.condition ?? '', line);
  }));
}

function transfersDraw(transfers) {
  seen.moves = transfers?.moves ?? [];
  $('transfers').hidden = !transfers;
  if (!transfers) return;
  $('transfers-text').className = ATTENTION_COLORS[transfers.attention];
  patch($('transfers-text'), transfers.text);
  patch($('moves'), ...seen.moves.map(move => {
    const line = element('li');
    line.append(element('span', move.text));
    if (move.percent !== undefined) line.append(Object.assign(element('progress'), { max: 100, value: move.percent, ariaLabel: move.name }));
    return keyed(move.name, line);
  }), ...(transfers.moves_omitted > 0 ? [keyed('', element('li', `and ${transfers.moves_omitted} more`))] : []));
}

// If the daemon still answers, its conditions are up to date, and may explain the error.
function staleDraw(error, isSilent) {
  document.body.classList.toggle('stale', error !== null);
  document.body.classList.toggle('silent', isSilent);
  $('stale').hidden = error === null;
  document.title = (error ? '(stale) ' : '') + document.title.replace(/^\(stale\) /, '');
  if (!error) return;
  patch($('stale-since'), refreshed ? `This page is stale: it shows the cluster as of ${timeText(refreshed.ms)}` : 'This page could not be loaded');
  patch($('stale-cause'), `${refreshed ? `(${ageText(performance.now() - refreshed.at)} ago) ` : ''}because ${error.message}. It keeps trying.`);
  if (isSilent) {
    $('state').className = '';
    patch($('state'), 'Unknown: no answer from the daemon');
  }
}

function pairsDraw(list, pairs) {
  patch(list, ...pairs.map(([name, value, className]) => {
    const pair = element('div');
    pair.append(element('dt', name), element('dd', value, className));
    return keyed(name, pair);
  }));
}

function infoDraw(info) {
  patch($('title'), info.label ? `${info.label} · ${info.name}` : info.name);
  document.title = `${info.name} · henge`;
  findingsDraw(info);
  transfersDraw(info.transfers);
  topologyDraw(info.topology, info.conditions);
  $('agreement-note').hidden = !info.topology?.change && !info.topology?.catching_up && (info.transfers?.attention ?? 'ok') === 'ok';
}

function countsDraw(info) {
  pairsDraw($('counts'), [['alive', info.members_alive], ['suspect', info.members_suspect], ['dead', info.members_down],
    ['left', seen.former.filter(member => member.status !== 'DEAD').length], ['ring', info.ring_fingerprint.slice(0, 8)], ['version', info.henge_version]]);
}

// ---- the managed topology ----

function changeDraw(change) {
  $('change').hidden = !change;
  if (!change) return;
  patch($('change-title'), change.description || `Change of epoch ${change.epoch}`);
  $('change-bar').value = change.progress;
  patch($('change-text'), [`${Math.floor(100 * change.progress + 1e-9)}% done`, change.transfer,
    `waiting for ${plural(change.waiting_for, 'member')}`].filter(Boolean).join(', '));
}

function topologyDraw(topology, conditions) {
  $('managed').hidden = !topology;
  if (!topology) return;
  const { down, store } = topology;
  $('stop').hidden = $('past').hidden = !topology.is_managed;
  pairsDraw($('topology'), [['epoch', topology.is_managed ? topology.epoch : 'not initialized'],
    ['members', topology.members_count], ['down', down, down > 0 ? 'bad' : ''],
    ...(topology.unrecorded > 0 ? [['unrecorded failures', topology.unrecorded, 'bad']] : []),
    ['catching up', topology.catching_up, topology.catching_up > 0 ? 'warn' : ''],
    ['topology store', store, store === 'ok' ? 'good' : store === 'unknown' || store === 'unreachable' ? 'warn' : 'bad'],
    ['coordinator', topology.coordinator || 'none']]);
  changeDraw(topology.change);
  const isRemedy = conditions.some(condition => condition.remedy === topology.advice); // shown above
  patch($('topology-notes'), [topology.is_held && 'Held: no member is taken out automatically.',
    topology.queued > 0 && `${plural(topology.queued, 'change')} queued.`,
    topology.advice && !isRemedy && `Next step: ${topology.advice}.`].filter(Boolean).join(' '));
}

function epochsDraw(history) {
  patch($('epochs'), ...history.filter(entry => entry.summary !== 'checkpoint').reverse().map(entry => {
    const line = element('li');
    line.append(timeOf(entry.time_ms), sentence(entry.description ?? entry.summary),
      element('span', `epoch ${entry.epoch}`, 'epoch'));
    line.title = `Proposed by ${entry.proposer}`;
    return keyed(entry.epoch, line);
  }));
}

// The roster of a settled topology changes only with the epoch. It also shows the shares, which are read
// separately and may be of an older epoch, so it is drawn again when they change.
async function rosterRefresh(summary) {
  const last = seen.topology;
  const isCurrent = summary?.is_settled && last?.is_settled && last.epoch === summary.epoch && seen.rosterRing === seen.ring;
  if (!summary?.is_managed || isCurrent) return;
  const topology = await get('/api/topology');
  if (topology.epoch !== last?.epoch) epochsDraw((await get('/api/topology/history')).history);
  stopZonesDraw(topology.members);
  if (stopEpoch !== null && topology.epoch > stopEpoch) stopResultClear('The topology has changed since the last check.');
  seen.topology = topology;
  seen.rosterRing = seen.ring;
  if (!last) $('managed').before($('all'));
}

// ---- what if these members stop ----

function stopZonesDraw(members) {
  const zones = [...new Set(members.map(member => member.zone).filter(zone => zone !== ''))].sort(texts.compare);
  const select = $('stop-zone');
  if (select.length > 0 && zones.join('\n') === [...select.options].slice(1).map(option => option.value).join('\n')) return;
  const chosen = select.value;
  select.replaceChildren(new Option('No zone', ''), ...zones.map(zone => new Option(`Zone ${zone}`, zone, false, zone === chosen)));
}

// An answer must never appear next to a different question, so this also discards one in flight.
function stopResultClear(note, className = 'faint') {
  stopQuestion++;
  stopEpoch = null;
  $('stop-result').replaceChildren(...(note ? [element('p', note, className)] : []));
}

function stopResultDraw(result) {
  const verdict = element('p', undefined, result.is_safe ? 'good' : 'bad');
  verdict.append(element('strong', result.is_safe ? 'Safe: ' : 'Not safe: '),
    `${result.is_safe ? 'every key keeps a quorum and can fail over' : result.reason}.`);
  const listed = (items, count) => items.join(', ') + (count > items.length ? ` and ${count - items.length} more` : '');
  const impaired = result.impaired.slice(0, IMPAIRED_SHOWN).map(member => `${member.name} (${member.problem})`);
  const ranges = result.ranges.slice(0, 3).map(range => `${range.after.slice(0, 8)}–${range.until.slice(0, 8)} (${range.owners.join(', ')})`);
  const details = [`Stopping ${plural(result.stopping.length, 'member')} moves the primaries of ${percent(result.failing_over)} of the keys. `
    + `Checked at ${timeText(seen.nowMs)}, in epoch ${result.epoch}.`,
  impaired.length > 0 && `Already impaired: ${listed(impaired, result.impaired.length)}.`,
  ranges.length > 0 && `Key hashes without a quorum: ${listed(ranges, result.ranges_count)}.`];
  $('stop-result').replaceChildren(verdict, ...details.filter(Boolean).map(text => element('p', text, 'faint')));
  stopEpoch = result.epoch;
}

// Each check contacts every member, so it runs only on request.
async function stopCheck(event) {
  event.preventDefault();
  stopResultClear('Asking the members…');
  const question = stopQuestion;
  const members = $('stop-members').value.split(/[\s,]+/).filter(name => name !== '').join(',');
  const path = `/api/topology/ok-to-stop?members=${encodeURIComponent(members)}&zones=${encodeURIComponent($('stop-zone').value)}`;
  const end = performance.now() + 2 * ANSWER_MS;
  try {
    let result = await get(path);
    while (result.is_pending && question === stopQuestion) {
      if (performance.now() > end) throw new Error('this node could not ask the members');
      await sleep(ROLL_CALL_POLL_MS);
      result = await get(`${path}&ticket=${result.ticket}`);
    }
    if (question === stopQuestion) stopResultDraw(result);
  } catch (error) {
    if (question === stopQuestion) stopResultClear(`Cannot check: ${error.message}.`, 'bad');
  }
}

// ---- charts ----

function shape(name, attributes, text) {
  const made = document.createElementNS($('agreement').namespaceURI, name);
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, value);
  if (text !== undefined) made.textContent = text;
  return made;
}

// The time axis ends at the last sample, so the browser's clock does not matter.
function timeSpan(first, last) {
  return [last - 60 * ([4, 20].find(minutes => last - first < 60 * minutes) ?? 60), last];
}

function timeAxis(x, start, end, bottom, width) {
  const step = (end - start) / (width < 340 ? 2 : 4);
  const parts = [];
  for (let time = Math.ceil(start / step) * step; time <= end; time += step) {
    const label = new Date(1000 * time).toLocaleTimeString([], { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });
    parts.push(shape('line', { x1: x(time), x2: x(time), y1: bottom, y2: bottom + 4 }),
      shape('text', { x: x(time), y: bottom + 17, 'text-anchor': 'middle' }, label));
  }
  return parts;
}

function agreementDraw() {
  const samples = seen.history?.samples ?? [];
  if (samples.length === 0) return;
  const period = seen.history.period_ms / 1000;
  const [start, end] = timeSpan(samples[0][0], samples.at(-1)[0]);
  const { width, height } = $('agreement').getBoundingClientRect();
  const [left, right, top, bottom] = [58, width - 24, 8, height - 38];
  const x = time => left + ((right - left) * (Math.max(time, start) - start)) / (end - start);
  const y = permille => bottom - ((bottom - top) * permille) / 1000;
  const parts = samples.filter(([time]) => time > start).map(([time, agreement, , suspect, dead]) => {
    const from = x(time - period - 1); // samples are slightly more than a period apart
    const tall = Math.max(3, bottom - y(agreement)); // 0% must not look like missing data
    const state = agreement < 1000 ? 'bad' : suspect + dead > 0 ? 'warn' : 'good';
    return shape('rect', { x: from, y: bottom - tall, width: x(time) - from, height: tall, class: state });
  });
  for (const permille of [0, 500, 1000]) {
    parts.push(shape('line', { x1: left - 4, x2: right, y1: y(permille), y2: y(permille) }),
      shape('text', { x: left - 7, y: y(permille) + 4, 'text-anchor': 'end' }, `${permille / 10}%`));
  }
  parts.push(...timeAxis(x, start, end, bottom, width), shape('line', { x1: left, x2: left, y1: top, y2: bottom }),
    shape('text', { transform: `translate(11 ${y(500)}) rotate(-90)`, 'text-anchor': 'middle' }, 'Peers in sync'),
    shape('text', { x: (left + right) / 2, y: height - 4, 'text-anchor': 'middle' }, 'Local time'));
  $('agreement').replaceChildren(...parts);
  patch($('agreement-title'), `Agreement over the last ${(end - start) / 60} minutes`);
}

// ---- events ----

const EVENT_WORDS = {
  'member-joined': 'joined', 'member-updated': 'changed its metadata, weight or address', 'member-suspected': 'is suspected',
  'member-recovered': 'recovered', 'member-left': 'left', 'member-failed': 'was declared dead',
  'member-evicted': 'was evicted', 'member-removed': 'was removed', 'topology-changed': 'Ring changed',
};

// Under a managed topology, joining and leaving refer to the ring.
const MANAGED_EVENT_WORDS = { ...EVENT_WORDS, 'member-joined': 'came online', 'member-left': 'went offline' };

function eventText(event, isManaged) {
  if (event.event === 'partitioned') return event.is_partitioned ? 'Partition detected' : 'Partition healed';
  if (event.event === 'resync') return `${plural(event.lost, 'event')} lost`;
  const changes = [event.reason, event.change].filter(Boolean);
  if (event.event === 'member-updated' && changes.length > 0) return `${event.name} ${changes.join(', ')}`;
  const words = (isManaged ? MANAGED_EVENT_WORDS : EVENT_WORDS)[event.event] ?? event.event.replaceAll('-', ' ');
  const reason = event.reason && !['member-left', 'member-evicted'].includes(event.event) ? `: ${event.reason}` : '';
  return event.name ? `${event.name} ${words}${reason}` : words;
}

// Under a managed topology, the history explains epochs and rings. A ring change has a reason only if
// no key has a new owner.
const isRoutine = (event, isManaged) => event.event === 'epoch-changed' || (event.event === 'topology-changed' && (isManaged || event.reason));

// Routine events soon push the others out of the latest hundred, so the page keeps what it has seen.
async function eventsRefresh(isManaged) {
  const { events } = await get(`/api/events?count=${isManaged && !seen.events ? EVENTS_KEPT : EVENTS_SHOWN}`);
  const earlier = (seen.events ?? []).filter(event => event.number < events[0]?.number && event.time_ms <= events[0].time_ms);
  seen.events = [...earlier, ...events].filter(event => !isRoutine(event, isManaged)).slice(-EVENTS_SHOWN);
  patch($('events'), ...seen.events.map(event => {
    const line = element('li');
    line.append(timeOf(event.time_ms), sentence(eventText(event, isManaged)));
    return keyed(`${event.number} ${event.time_ms}`, line);
  }).reverse());
}

// ---- the loop ----

// The loads and their advice depend on the rings and on who is down, but also on metadata, such as the stores'
// replicas. They are costly in a large cluster, so a change of only the view is followed less promptly.
async function ringRefresh(info) {
  const version = `${info.ring_fingerprint} ${info.topology?.epoch}`; // a failover leaves the ring as it is
  const inputs = [version, info.members_down, info.ring_pending].join();
  const last = seen.report;
  if (inputs === last?.inputs && (info.view_number === last.view || performance.now() - last.at < LISTS_MS)) return;
  const [ring, circle] = await Promise.all([get('/api/ring'), version === seen.ring ? seen.circle : get('/api/circle')]);
  seen.shares = new Map(ring.members.map(member => [member.name, member.primary_share ?? member.share]));
  seen.replicas = new Map(ring.members.map(member => [member.name, member.replica_share]));
  seen.loads = new Map(ring.members.map(member => [member.name, member]));
  seen.nextReplicas = ring.next_replica_shares && new Map(Object.entries(ring.next_replica_shares));
  seen.ringMembers = ring.members; // may include down members that are no longer listed
  seen.circle = circle;
  balanceDraw(ring);
  seen.ring = version;
  // The daemon's list of dead members may lag behind their count, so new inputs are read twice.
  seen.report = { inputs, view: inputs === last?.inputs ? info.view_number : null, at: performance.now() };
  seen.view = '';
}

async function listsRefresh(info) {
  await ringRefresh(info);
  const isRestless = info.agreement_permille < 1000 || info.ring_pending;
  // A suspicion, an eviction or a broken link may leave the view's number as it is.
  const view = [info.view_number, info.members_suspect, info.members_down, ...info.conditions.map(condition => condition.name)].join();
  if (view !== seen.view || isRestless || performance.now() - seen.at > LISTS_MS) {
    const reply = await get('/api/members');
    seen.members = reply.members;
    seen.zones = [...new Set([...seen.members, ...seen.ringMembers].map(member => member.zone))].sort();
    seen.view = view;
    seen.at = performance.now();
    seen.former = reply.former ?? [];
    circleDraw();
    zonesDraw();
  }
}

// The daemon asks the members that join or drain, and is pending until they have answered.
async function overviewGet() {
  let info = await get('/api/overview');
  for (let polls = 0; info.transfers?.is_pending && polls < MOVES_POLLS; polls++) {
    await sleep(MOVES_POLL_MS);
    info = await get('/api/overview');
  }
  return info;
}

async function refresh() {
  let info = null;
  try {
    info = await overviewGet();
    seen.nowMs = info.time_ms;
    infoDraw(info);
    await listsRefresh(info);
    await rosterRefresh(info.topology);
    countsDraw(info);
    membersDraw();
    await eventsRefresh(info.topology?.is_managed);
    seen.history = await get('/api/history');
    agreementDraw();
    await lookUp();
    refreshed = { ms: info.time_ms, at: performance.now() };
    staleDraw(null, false);
  } catch (error) {
    staleDraw(error, info === null);
    seen.report = null; // a restarted daemon numbers its views from the beginning
    seen.view = '';
  }
  setTimeout(refresh, document.hidden ? 5 * PERIOD_MS : PERIOD_MS);
}

$('key').oninput = lookUp;
$('ask').onsubmit = event => event.preventDefault();
$('stop').onsubmit = stopCheck;
$('stop').oninput = () => stopResultClear();
$('search').oninput = $('details').onchange = membersDraw;
$('more').onclick = () => { isAllShown = true; membersDraw(); };
matchMedia('(prefers-color-scheme: dark)').onchange = circleDraw;
window.onresize = () => { agreementDraw(); chartsDraw(); };
refresh();
loadRefresh();
