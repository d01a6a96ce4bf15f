-- Arithmetic, rounding, casts and common types of numbers.
CREATE TABLE t (
  id INT, y TINYINT, h SMALLINT, i INT, l BIGINT, r FLOAT, f DOUBLE, d DECIMAL(10, 2), w DECIMAL(38, 18),
  z DECIMAL(38, 0), n INT, b BOOLEAN
) WITH ('connector' = 'filesystem', 'path' = 'data/scalar_numbers.json', 'format' = 'json');

SELECT id, y + y AS c1, y + l AS c2, y + f AS c3, y + d AS c4, y + w AS c5, y * y AS c6, y * l AS c7, y * f AS c8, y * d AS c9,
  y * w AS c10, y / y AS c11, y / l AS c12, y / f AS c13, y / d AS c14, y / w AS c15, i + y AS c16, i + l AS c17, i + f AS c18,
  i + d AS c19, i + w AS c20, i * y AS c21, i * l AS c22, i * f AS c23, i * d AS c24, i * w AS c25, i / y AS c26, i / l AS c27,
  i / f AS c28, i / d AS c29, i / w AS c30, l + y AS c31, l + l AS c32, l + f AS c33, l + d AS c34, l + w AS c35, l * y AS c36,
  l * l AS c37, l * f AS c38, l * d AS c39, l * w AS c40, l / y AS c41, l / l AS c42, l / f AS c43, l / d AS c44, l / w AS c45,
  r + y AS c46, r + l AS c47, r + f AS c48, r + d AS c49, r + w AS c50, r * y AS c51, r * l AS c52, r * f AS c53, r * d AS c54,
  r * w AS c55, r / y AS c56, r / l AS c57, r / f AS c58, r / d AS c59, r / w AS c60, d + y AS c61, d + l AS c62, d + f AS c63,
  d + d AS c64, d + w AS c65, d * y AS c66, d * l AS c67, d * f AS c68, d * d AS c69, d * w AS c70, d / y AS c71, d / l AS c72,
  d / f AS c73, d / d AS c74, d / w AS c75, w + y AS c76, w + l AS c77, w + f AS c78, w + d AS c79, w + w AS c80, w * y AS c81,
  w * l AS c82, w * f AS c83, w * d AS c84, w * w AS c85, w / y AS c86, w / l AS c87, w / f AS c88, w / d AS c89, w / w AS c90,
  z + y AS c91, z + l AS c92, z + f AS c93, z + d AS c94, z + w AS c95
FROM t;
