-- _lane_sweep_is_due: returns whether a claim should sweep the lane with this watermark.
create or replace function _lane_sweep_is_due(watermark mark, clock timestamptz)
returns boolean
language sql
stable
return (watermark.tail, watermark.tail_id) < (watermark.head, watermark.head_id)
  -- A time more than an hour ahead means that the clock was set back.
  and not watermark.sweep_at between clock and clock + interval '1 hour';
