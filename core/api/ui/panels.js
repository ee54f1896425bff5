/* The parts of the page that are lists and numbers. Each takes what the API said and returns an element. */
import { button, menu } from '/ui/actions.js';
import { el, icon } from '/ui/dom.js';
import { t, word, age, alertTitle, bytes, message, time } from '/ui/text.js';
import { certificates, healthOf, holderText, isVoter, levelOf, shutdownText } from '/ui/verdict.js';

const tile = (name, value, more, action) => el('div', { class: 'tile', 'data-key': name },
  el('h2', {}, t(name), action), el('p', { class: 'value' }, value), el('p', { class: 'more' }, more));

function quorumTile({ nodes, quorum }) {
  const voters = nodes.filter(isVoter), online = voters.filter(n => n.state === 'online').length;
  const dots = voters.map(n => el('i', { class: `dot ${n.state} ${n.role}`, title: `${n.name}: ${word(n.state)}` }));
  return tile('quorum', [el('span', { class: quorum ? '' : 'bad' }, t(quorum ? 'has' : 'hasNot')), el('span', { class: 'dots', 'aria-hidden': 'true' }, dots)],
    t('quorumText', { online, voters: voters.length, needed: Math.floor(voters.length / 2) + 1 }));
}

function addressTiles(vips) {
  return vips.map(v => {
    const held = holderText(v), isDown = healthOf(v) === 'down', isBad = healthOf(v) !== 'unknown' && (isDown || !v.holder);
    const one = tile(v.owner.startsWith('replica:') ? 'readAddress' : 'address', el('span', { class: `number ${isBad ? 'bad' : ''}` }, v.address),
      v.holder && isDown ? `${held} · ${t('state:unreachable')}` : held);
    one.dataset.key = v.address;
    return one;
  });
}

const freeShare = disk => disk.free_bytes / disk.total_bytes;
const instancesOf = groups => groups.flatMap(g => g.instances.map(i => ({ ...i, group: g.name })));
const disksOf = groups => instancesOf(groups).flatMap(i => (i.disks || []).map(d => ({ ...d, group: i.group, node: i.node })));
const spaceText = disk => t('diskSpace', { free: bytes(disk.free_bytes), total: bytes(disk.total_bytes) });
const isLow = (disk, { health }) => Boolean(health?.reasons.some(r => r.code === 'disk_low' && r.group === disk.group && r.node === disk.node &&
  r.text.includes(` ${disk.path} on `)));

/* Of the group whose backups end first. */
function groupBackupTile({ groups, backup_mode: mode, seen_by }, now_ms) {
  const unlisted = groups.find(g => !g.backup?.listed), isOff = mode === 'stopped' || mode === 'read_only';
  if (seen_by) return tile('groupBackup', t('unknown'), t('needsLeader'));
  if (mode === 'none') return tile('groupBackup', t('never'), t('backups:none'));
  if (unlisted) return tile('groupBackup', t('unknown'), isOff ? t('backups:stopped') : t('groupBackupUnlisted', { group: unlisted.name }));
  const endOf = g => g.backup.ranges.findLast(r => !r.obstacle)?.to ?? 0, last = groups.reduce((a, b) => endOf(b) < endOf(a) ? b : a);
  const value = !endOf(last) ? t('never') : now_ms === null ? time(endOf(last)) : t('ago', { age: age(now_ms - endOf(last)) });
  const state = t(endOf(last) ? 'groupBackupTo' : last.backup.ranges.length ? 'groupBackupDoubt' : 'groupBackupNone', { group: last.name });
  return tile('groupBackup', value, isOff ? `${t('backups:stopped')} · ${state}` : state);
}

function servingTile({ groups, unknown }) {
  if (unknown?.groups.length || groups.some(g => healthOf(g) === 'unknown')) return tile('databases', t('unknown'), t('needsLeader'));
  const serving = groups.filter(g => healthOf(g) !== 'down').length;
  const instances = instancesOf(groups), running = instances.filter(i => i.state === 'running').length;
  return tile('databases', el('span', { class: serving < groups.length ? 'bad' : '' }, t('databasesServing', { serving, all: groups.length })),
    t('databasesRunning', { running, all: instances.length }));
}

function databaseTiles(status, now_ms) {
  if (status.groups.length === 0 && !status.unknown?.groups.length) return null;
  const fullest = disksOf(status.groups).sort((a, b) => isLow(b, status) - isLow(a, status) || freeShare(a) - freeShare(b))[0];
  return [
    servingTile(status),
    fullest ? tile('fullestDisk', el('span', { class: isLow(fullest, status) ? 'bad' : '' }, spaceText(fullest)), t('diskOf', fullest)) : null,
    groupBackupTile(status, now_ms),
  ];
}

/* Every disk of a group's running servers; null if none is known. */
export function diskList(group, status) {
  const row = d => el('li', { 'data-key': `${d.node} ${d.path}`, class: isLow(d, status) ? 'low' : '' }, el('b', {}, d.node), el('code', { title: d.path }, d.path),
    el('div', { class: 'track' }, el('div', { style: { width: `${100 * (1 - freeShare(d))}%` } })), el('span', {}, spaceText(d)));
  const disks = disksOf([group]);
  return disks.length === 0 ? null : el('section', { class: 'disks' }, el('h3', {}, t('disks')), el('ul', {}, disks.map(row)));
}

/* The free space for the node's store; null if the node has not reported it. A full disk is reported as 0 MB and 1 %. */
function storeDisk(store, name) {
  const disk = store?.nodes.find(n => n.node === name);
  return disk?.free_mb || disk?.free_percent ? { size: bytes(disk.free_mb * 1048576), n: disk.free_mb ? disk.free_percent : 0 } : null;
}

/* [value, details] of the store's newest backup, in a file or in the repository. */
function storeBackup({ now_ms, last_good_ms, last_backup: last, backup_every_s, repository }) {
  const job = repository?.last.backup, shipped_ms = Math.max(repository?.checked_at ?? 0, job?.result === 'ok' ? job.started_at : 0);
  const rhythm = backup_every_s ? t('backupEvery', { age: age(backup_every_s * 1000) }) : t('backupByHand');
  const ago = ms => t('ago', { age: age(now_ms - ms) });
  if (shipped_ms > (last_good_ms ?? 0)) return [ago(shipped_ms), t('backupShipped')];
  if (last_good_ms) return [ago(last_good_ms), last.result === 'ok' ? t('backupBytes', { size: bytes(last.bytes), node: last.node }) : rhythm];
  if (repository && !repository.listed) return [t('unknown'), t('backupsUnlisted')];
  return job ? [t('unknown'), `${t('job:backup')}: ${t(`job:${job.result}`)}`] : [t('never'), rhythm];
}

function storeTiles(store, me) {
  const room = storeDisk(store, store.leader);
  return [tile('store', store.bytes ? bytes(store.bytes) : t('unknown'), room ? t('storeRoom', room) : ''),
    tile('backup', ...storeBackup(store), button(me, 'backup'))];
}

function certLeft(cert, now_ms) {
  if (cert.until_ms >= Date.UTC(9999)) return t('certUndated');
  return cert.until_ms > now_ms ? t('certLeft', { age: age(cert.until_ms - now_ms) }) : t('certOver');
}

function certTile(certs, { nodes, groups }, now_ms) {
  const served = instancesOf(groups).filter(i => i.certificate_expires_ms).map(i => ({ name: `${i.group}/${i.node}`, until_ms: i.certificate_expires_ms }));
  const first = [...certificates(certs, nodes), ...served].sort((a, b) => a.until_ms - b.until_ms)[0];
  return first ? tile('certificates', certLeft(first, now_ms), first.until_ms < Date.UTC(9999) ? t('certFirst', first) : '') : tile('certificates', '–', t('certOff'));
}

export function tiles({ status, store, certs, me, now_ms }) {
  const lease = status.quorum ? t('leaseHeld', { n: status.generation }) : t('leaseNot');
  return el('section', { class: 'tiles' }, quorumTile(status), tile('controller', status.leader || '–', lease),
    addressTiles([...status.vips, ...status.unknown?.vips ?? []]), databaseTiles(status, now_ms),
    store ? storeTiles(store, me) : null, certs && store ? certTile(certs, status, store.now_ms) : null);
}

function nodeRow(node, { status, store, certs, me }) {
  const disk = node.state === 'online' && storeDisk(store, node.name);
  const cert = store && certs && certificates(certs, status.nodes).find(c => c.name === node.name);
  const isOffline = node.state === 'offline';
  const level = node.maintenance ? isOffline ? 'warning' : 'info' : isOffline ? 'critical' : levelOf(healthOf(node));
  const isStoreShown = node.state === 'online' && node.store_state && node.store_state !== 'ok';
  const cell = (name, ...content) => el('td', { 'data-name': t(name) }, content);
  return el('tr', { 'data-key': node.name },
    el('th', { scope: 'row' }, node.name, node.name === status.leader ? el('span', { class: 'badge' }, t('controls')) : null),
    cell('state', icon(level, word(healthOf(node), 'health:')), ' ', word(node.state), node.maintenance ? ` · ${t('maintenance')}` : null,
      isStoreShown ? ` · ${t('storeState', { state: word(node.store_state, 'store:') })}` : null,
      node.shutdown && !isOffline && !status.seen_by ? el('small', {}, shutdownText(node)) : null),
    cell('role', word(node.role)), cell('at', el('code', {}, node.address)),
    cell('disk', disk ? `${disk.size} · ${disk.n} %` : t('unknown')),
    cell('until', cert ? certLeft(cert, store.now_ms) : certs && store ? '–' : t('unknown')),
    el('td', { class: 'do' }, menu(me, 'node', node)));
}

export function nodeTable(data) {
  const heads = ['node', 'state', 'role', 'at', 'disk', 'until'];
  return el('section', { class: 'card nodes' }, el('h2', {}, t('nodes')), el('table', {},
    el('thead', {}, el('tr', {}, heads.map(h => el('th', { scope: 'col' }, t(h))), el('td', {}))), el('tbody', {}, data.status.nodes.map(n => nodeRow(n, data)))));
}

/* The firing alerts; null when there are none. */
export function alertList({ status, me }) {
  const row = a => el('li', { 'data-key': a.id }, icon(a.severity, word(a.severity)),
    el('span', {}, alertTitle(a.rule), el('b', {}, a.rule), ` ${a.labels}`, a.text ? el('span', { class: 'cause' }, message(a.text)) : null),
    el('span', { class: 'faint' }, t('since', { time: time(a.started_ms) })),
    a.acked_by ? el('span', { class: 'faint acked' }, t('ackedBy', { who: a.acked_by })) : button(me, 'ack', a.id));
  return !status.alerts || status.alerts.length === 0 ? null
    : el('section', { class: 'card alerts', 'data-key': 'alerts' }, el('h2', {}, t('alerts')), el('ul', {}, status.alerts.map(row)));
}

/* Newest first, or null if they are unknown; those after `seen` are new to the reader. The tooltip has the text as it is in the logs. */
export function eventList(events, seen) {
  const row = e => el('li', { 'data-key': e.id, class: e.id > seen ? 'fresh' : '' }, icon(e.severity, word(e.severity)),
    el('time', { datetime: e.at }, time(e.at)), el('span', { title: e.text }, e.group ? el('b', {}, `${e.group} `) : null, message(e.text, e)));
  return el('section', { class: 'card events' }, el('h2', {}, t('events')), !events?.length ? el('p', { class: 'faint' }, t(events ? 'eventsNone' : 'unread'))
    : el('ol', { tabindex: 0, 'aria-label': t('events') }, events.map(row)));
}
