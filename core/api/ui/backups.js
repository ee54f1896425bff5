/* A group's restorable ranges, on a scale that ends now. */
import { el } from '/ui/dom.js';
import { duration, t, time, word } from '/ui/text.js';

const SHOWN = 4;

function rangeRow({ from, to, obstacle }, start, whole) {
  const style = { 'margin-left': `${100 * (from - start) / whole}%`, width: `${100 * (to - from) / whole}%` };
  const text = t(obstacle ? 'unrestorable' : 'restorable', { from: time(from), to: time(to) });
  return el('div', {}, el('div', { class: 'track' }, el('div', { style })), el('p', { class: 'faint' }, text));
}

const nameOf = job => job.point ? t('job:point', job) : word(job.check ? 'check' : job.kind, 'job:');

function progressOf({ node, phase, bytes, total_bytes }) {
  const percent = total_bytes > 0 ? `${Math.min(100, Math.floor(100 * bytes / total_bytes))}%` : null;
  return [node, word(phase, 'phase:'), percent].filter(Boolean).join(' ');
}

/* A running upgrade, or its check. */
export function upgrade(job) {
  if (job?.kind !== 'upgrade') return null;
  const lines = (job.nodes?.length ? job.nodes : [job]).map(progressOf);
  if (job.outage_ms && job.phase === 'upgrading') lines.push(t('outageEstimate', { time: duration(job.outage_ms) }));
  return el('section', { class: 'upgrade' }, el('h3', {}, `${nameOf(job)}: PostgreSQL ${job.to}`), el('p', { class: 'faint' }, lines.join(' · ')));
}

/* backup: the group's member of that name; before `backup init`, undefined unless a job runs. mode: the status's backup_mode. */
export function backups(backup, mode, now_ms) {
  const isUpgrading = backup?.running?.kind === 'upgrade';
  if (!backup || (isUpgrading && !backup.listed)) return null;
  const ranges = backup.ranges.slice(-SHOWN), start = Math.min(...ranges.map(r => r.from)), lines = [];
  const whole = Math.max(start + 1, now_ms, ...ranges.map(r => r.to)) - start;
  if (mode === 'stopped' || mode === 'read_only') lines.push(t('backups:stopped'));
  if (ranges.length === 0) lines.push(t(backup.listed ? 'noBackup' : 'backupsUnlisted'));
  if (backup.running && !isUpgrading) lines.push(`${nameOf(backup.running)}: ${t('running')}`);
  for (const job of Object.values(backup.last)) lines.push(`${nameOf(job)} ${time(job.ended_at)}: ${t(`job:${job.result}`)}`);
  return el('section', { class: 'backups' }, el('h3', {}, t('backups')), ranges.map(r => rangeRow(r, start, whole)), el('p', { class: 'faint' }, lines.join(' · ')));
}
