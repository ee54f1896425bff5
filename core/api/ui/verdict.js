/* The lines of the summary. The verdict and its reasons are the API's; this page only adds reminders, which never change the verdict. */
import { t, age, message } from '/ui/text.js';

const DAY_MS = 86400000;
const CERT_SOON_MS = 14 * DAY_MS;
const REASONS_SHOWN = 20;

export const isVoter = node => node.role !== 'standby';

/* Of the status, a group, a node or a VIP. */
export const healthOf = thing => thing.health ? thing.health.status : 'unknown';
export const levelOf = health => ({ ok: 'ok', degraded: 'warning', down: 'critical' })[health] || 'info';

export function holderText(vip) {
  if (healthOf(vip) === 'unknown') return t('heldByUnknown');
  return vip.holder ? t('heldBy', { node: vip.holder }) : t('heldByNone');
}

/* Of a node in maintenance. */
export const shutdownText = ({ name, shutdown: { ready, refusal, pending } }) =>
  t(ready ? 'shutdownReady' : 'shutdownNotYet', { name, why: message(pending || refusal) });

export function tolerance({ health }) {
  const n = health.failures_tolerated;
  return t(['toleratesNone', 'toleratesOne'][n] || 'tolerates', { n });
}

function reasons({ health, groups }) {
  const all = health.reasons;
  const lines = all.slice(0, REASONS_SHOWN).map(r => {
    const text = message(r.text, groups.find(g => g.name === r.group));
    return [r.status === 'ok' ? 'info' : levelOf(r.status), r.group ? t('groupSaid', { group: r.group, text }) : text];
  });
  return all.length > REASONS_SHOWN ? [...lines, ['info', t('moreReasons', { n: all.length - REASONS_SHOWN })]] : lines;
}

function groupReminders(group) {
  const found = group.instances.filter(i => i.restart_pending).map(i => ['info', t('restartPending', { group: group.name, node: i.node })]);
  return group.planned ? [...found, ['info', t('groupSaid', { group: group.name, text: message(group.planned) })]] : found;
}

function storeProblems(store) {
  const last = store.last_backup, since = store.now_ms - store.last_good_ms;
  if (last && last.result !== 'ok') return [['warning', t('backupFailed', { text: message(last.reason) })]];
  if (store.backup_every_s > 0 && store.last_good_ms && since > 2000 * store.backup_every_s) return [['warning', t('backupOld', { age: age(since) })]];
  return [];
}

/* The certificate in use of each node, without its database servers', and of the CA; renewed ones leave older rows behind. [{name, until_ms}], the first to end first. */
export function certificates(certs, nodes) {
  const newest = new Map();
  for (const c of [...certs.certificates, certs.own, certs.ca]) {
    if (!c || c.revoked || ['admin', 'server'].includes(c.kind) || (c.kind === 'node' && !nodes.some(n => n.name === c.name))) continue;
    const name = c.kind === 'ca' ? 'CA' : c.name, until_ms = Date.parse(c.not_after);
    newest.set(name, Math.max(until_ms, newest.get(name) || 0));
  }
  return [...newest].map(([name, until_ms]) => ({ name, until_ms })).sort((a, b) => a.until_ms - b.until_ms);
}

function certProblems(certs, nodes, now_ms) {
  return certificates(certs, nodes).filter(c => c.until_ms - now_ms < CERT_SOON_MS).map(c => c.until_ms > now_ms
    ? ['warning', t('certEnds', { name: c.name, age: age(c.until_ms - now_ms) })] : ['critical', t('certEnded', { name: c.name })]);
}

/* [{level, text}]: the verdict's reasons, then the reminders. data: see main.js. */
export function findings({ status, store, certs, nodes }) {
  const found = [...reasons(status), ...status.groups.flatMap(groupReminders)];
  found.push(...(nodes ?? []).filter(n => n.leaving).map(n => ['info', t('nodeLeaving', { node: n.name })]));
  if (['none', 'stopped'].includes(status.backup_mode) && status.groups.length > 0) found.push(['info', t(`backups:${status.backup_mode}`)]);
  if (store) found.push(...storeProblems(store));
  if (certs && store) found.push(...certProblems(certs, status.nodes, store.now_ms));
  return found.map(([level, text]) => ({ level, text }));
}

/* A node without a leader reports as down what it cannot reach, although the other nodes may be serving. Returns the status. */
export function markUnknown(status) {
  const groups = status.nodes.some(n => n.state !== 'online') ? status.groups.filter(g => healthOf(g) === 'down') : [];
  for (const thing of [...groups, ...status.vips.filter(v => !v.holder)]) delete thing.health;
  return status;
}

/* What such a node can say about the groups. */
export function localFindings({ seen_by: node, groups, unknown }) {
  const unserved = groups.filter(g => ['down', 'unknown'].includes(healthOf(g))).map(g => t('noPrimarySeen', { group: g.name, node }));
  return [...unserved, ...unknown.groups.map(group => t('groupUnknown', { group, node })), t('ownView', { node })];
}
